"""Generates the JSON schemas of the OpenAPI document from msgspec structs."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from huffleraft.node import wire
from huffleraft.node.http.route import Json

REFERENCE: Final = "#/components/schemas/{name}"


def build_schemas(structs: Iterable[type]) -> Json:
    """Return the schemas of *structs* and of all structs nested in them, keyed by name."""
    _, components = msgspec.json.schema_components(structs, ref_template=REFERENCE)
    schemas: Json = msgspec.json.decode(msgspec.json.encode(components))
    for name, struct in vars(wire).items():
        if name in schemas and struct.__module__ == wire.__name__:
            _adjust(schemas[name], struct)
    # A transaction needs its tag field, `do`, only when it is nested in another transaction.
    schemas["Transaction"] |= {
        "required": [],
        "examples": [{"then": [{"do": "add", "key": "visits"}]}],
    }
    _require_some_change(schemas["MemberChange"])
    return schemas


def _adjust(schema: Json, struct: type[msgspec.Struct]) -> None:
    """Adjust *schema* so that it describes exactly what this release sends.

    The schema that msgspec generates is too permissive: it allows everything that a client can
    decode.
    """
    config = struct.__struct_config__
    is_response = not config.forbid_unknown_fields
    for field in msgspec.structs.fields(struct):
        described = schema["properties"][field.name]
        is_omitted = is_response and (config.omit_defaults or field.default is msgspec.UNSET)
        match described:
            case {"anyOf": [{"type": kind} as value, {"type": "null"}]}:
                del described["anyOf"]  # write `X | None` as a single schema
                described |= value | {"type": kind if is_omitted else [kind, "null"]}
            case _:
                pass
        if is_omitted:
            described.pop("default", None)


def _require_some_change(schema: Json) -> None:
    """Require a membership change to be nonempty. A msgspec struct cannot express this rule."""
    schema["anyOf"] = []
    for name in ("add", "promote", "remove"):
        schema["anyOf"].append({"required": [name], "properties": {name: {"minItems": 1}}})
    schema["anyOf"].append({"required": ["upgrade"], "properties": {"upgrade": {"const": True}}})
