"""Encode the arguments and results of methods as JSON, which is more limited than MessagePack."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection
from functools import partial
from typing import Any

import msgspec

from huffleraft.node.classes.values.arrival import ValueChanged, require_equal
from huffleraft.node.classes.values.columns import Column, group_by_type, pick
from huffleraft.node.classes.values.defaults import with_needed_tags
from huffleraft.node.classes.values.differences import Change, differences
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.hooks import decode_json, encode_hook_for_json
from huffleraft.node.classes.values.losses import fields_with
from huffleraft.node.classes.values.models import is_model
from huffleraft.node.classes.values.schema import Schema


def encode_json(value: Any, *, as_argument: bool = False) -> bytes:
    """Return *value* as JSON. *as_argument* is explained in `models.contents`.

    Raises TypeError for a type that has no JSON form, such as a dict with tuples as keys, and
    ValueError for an infinite number or NaN, which msgspec would write as null. Raises ValueChanged
    for a model in an argument that its own JSON would not rebuild.
    """
    hook = partial(with_needed_tags, _encode_in_argument) if as_argument else encode_hook_for_json
    body = msgspec.json.encode(value, enc_hook=hook)
    if b"null" in body:
        _require_finite([value])
    return body


def json_for(argument: Any, schema: Schema, name: str, receive: Callable[[Any], Any]) -> bytes:
    """Return the JSON that a node decodes to the value that its own call would *receive*.

    Raises like `encode_json` and *receive*, and ValueChanged if JSON would change the *argument*.
    """
    try:
        return _exact_json(argument, schema, name)
    except ValueChanged:  # A dict may stand for a record that has aliases, or converts its values.
        return _exact_json(receive(argument), schema, name)


def _exact_json(argument: Any, schema: Schema, name: str) -> bytes:
    body = encode_json(argument, as_argument=True)
    try:
        arrived = schema.completed(decode_json(body, schema.hint))
    except Exception:  # noqa: BLE001  # The node refuses it too, and says why.
        return body
    require_equal(argument, arrived, schema.hint, name)
    return body


def unknown_in_json(body: bytes, value: Any, removed: Collection[str]) -> set[str]:
    """Return the fields in *body* that its decoded *value* lacks, unless they are *removed*."""
    sent = msgspec.json.decode(body)
    unknown = fields_with([Change.DROPPED], differences(sent, value), removed)
    # A model's serializer may write other keys than its fields.
    return set() if unknown and sent == msgspec.json.decode(encode_json(value)) else unknown


def _encode_in_argument(value: Any) -> Any:
    encoded, kind = encode_hook_for_json(value, as_argument=True), type(value)
    if is_model(kind):
        if b"null" in bytes(encoded):
            _require_finite([value])
        try:
            arrived = decode_json(bytes(encoded), kind)
        except Exception as error:
            raise ValueChanged(f"the JSON of a {kind.__name__} is not valid: {error}") from error
        require_equal(value, arrived, kind, kind.__name__)
    return encoded


def _require_finite(column: Column) -> None:
    for kind, positions in group_by_type(column):
        values = pick(column, positions)
        if kind is float and not all(map(math.isfinite, values)):
            raise ValueError("JSON has no infinite numbers and no NaN")
        for label, part in form_of(kind).split(values).items():
            # Skip dict keys. JSON writes them as strings, so an infinite float is a valid key.
            if not (issubclass(kind, dict) and label == "keys"):
                _require_finite(part)
