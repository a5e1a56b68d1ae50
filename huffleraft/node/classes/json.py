"""Encode the arguments and results of methods as JSON, which is more limited than MessagePack."""

from __future__ import annotations

import math
from functools import partial
from typing import Any

import msgspec

from huffleraft.node.classes.columns import Column, group_by_type, pick, split
from huffleraft.node.classes.hooks import encode_hook_for_json


def encode_json(value: Any, *, as_argument: bool = False) -> bytes:
    """Return *value* as JSON. *as_argument* is explained in `models.contents`.

    Raises TypeError for a type that has no JSON form, such as a dict with tuples as keys, and
    ValueError for an infinite number or NaN, which msgspec would write as null.
    """
    hook = partial(encode_hook_for_json, as_argument=as_argument)
    body = msgspec.json.encode(value, enc_hook=hook)
    if b"null" in body:
        _require_finite([value])
    return body


def _require_finite(column: Column) -> None:
    for kind, positions in group_by_type(column):
        values = pick(column, positions)
        if kind is float and not all(map(math.isfinite, values)):
            raise ValueError("JSON has no infinite numbers and no NaN")
        for label, part in split(kind, values).items():
            # Skip dict keys. JSON writes them as strings, so an infinite float is a valid key.
            if not (issubclass(kind, dict) and label == "keys"):
                _require_finite(part)
