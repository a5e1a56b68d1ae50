"""Encode the arguments and results of methods as JSON, which is more limited than MessagePack."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

import msgspec

from huffleraft.node.classes.values.arrival import ValueChanged, require_equal
from huffleraft.node.classes.values.columns import Column, group_by_type, pick, split
from huffleraft.node.classes.values.hooks import decode_json, encode_hook_for_json
from huffleraft.node.classes.values.models import is_model


def encode_json(value: Any, *, as_argument: bool = False) -> bytes:
    """Return *value* as JSON. *as_argument* is explained in `models.contents`.

    Raises TypeError for a type that has no JSON form, such as a dict with tuples as keys, and
    ValueError for an infinite number or NaN, which msgspec would write as null. Raises ValueChanged
    for a model in an argument that its own JSON would not rebuild.
    """
    hook = _encode_in_argument if as_argument else encode_hook_for_json
    body = msgspec.json.encode(value, enc_hook=hook)
    if b"null" in body:
        _require_finite([value])
    return body


def missing_keys(sent: Any, kept: Any) -> Iterator[str]:
    """Yield the keys that the decoded JSON *sent* has, at any depth, and that *kept* lacks."""
    if isinstance(sent, dict) and isinstance(kept, dict):
        for key, part in sent.items():
            yield from missing_keys(part, kept[key]) if key in kept else (key,)
    elif isinstance(sent, list) and isinstance(kept, list):
        for part, other in zip(sent, kept, strict=False):
            yield from missing_keys(part, other)


def _encode_in_argument(value: Any) -> Any:
    encoded, kind = encode_hook_for_json(value, as_argument=True), type(value)
    if is_model(kind):
        if b"null" in bytes(encoded):
            _require_finite([value])
        try:
            arrived = decode_json(bytes(encoded), kind)
        except Exception as error:
            raise ValueChanged(f"the JSON of a {kind.__name__} is not valid: {error}") from error
        require_equal(value, arrived, kind.__name__)
    return encoded


def _require_finite(column: Column) -> None:
    for kind, positions in group_by_type(column):
        values = pick(column, positions)
        if kind is float and not all(map(math.isfinite, values)):
            raise ValueError("JSON has no infinite numbers and no NaN")
        for label, part in split(kind, values).items():
            # Skip dict keys. JSON writes them as strings, so an infinite float is a valid key.
            if not (issubclass(kind, dict) and label == "keys"):
                _require_finite(part)
