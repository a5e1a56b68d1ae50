"""Recognize the pydantic models whose validation returns each value of the right type unchanged.

pydantic compiles a class into a *core schema*, which lists all that validation does. A model is
plain if its schema has only the nodes and keys that are known here. So a validator, a constraint,
an alias or a setting rules it out, and so does whatever a later pydantic adds.
"""

from __future__ import annotations

from datetime import date, datetime
from functools import lru_cache
from importlib import import_module
from typing import Any, Final
from uuid import UUID

from msgspec import inspect as info

from huffleraft.node.classes.values.models import is_model

_SCALARS: Final = {
    one.__name__.lower(): one for one in (bool, int, float, str, bytes, date, datetime, UUID)
}
_HARMLESS_KEYS: Final = frozenset(
    {"type", "metadata", "ref", "cls", "config", "frozen", "model_name", "computed_fields"}
    | {"schema", "fields", "items_schema", "keys_schema", "values_schema", "expected"}
    | {"default", "default_factory", "default_factory_takes_data", "microseconds_precision"}
)


@lru_cache(maxsize=1024)
def describe_if_plain(kind: Any) -> info.Type | None:
    """Describe *kind* as msgspec would describe a Struct, if it is a plain model."""
    try:
        return _describe(kind.__pydantic_core_schema__) if is_model(kind) else None
    except LookupError:
        return None


def _describe(schema: Any) -> info.Type:
    """Translate a node of a core schema. Raises LookupError if it could change a value."""
    _require_harmless(schema)
    match schema["type"]:
        case "model":
            return _describe_model(schema["cls"], schema["config"], schema["schema"])
        case "model-field" | "default":
            return _describe(schema["schema"])
        case "nullable":
            return info.UnionType((info.NoneType(), _describe(schema["schema"])))
        case "list":
            return info.ListType(_describe(schema["items_schema"]))
        case "dict" if schema["keys_schema"]["type"] in _SCALARS:
            keys, values = map(_describe, (schema["keys_schema"], schema["values_schema"]))
            return info.DictType(keys, values)
        case "literal" if set(map(type, schema["expected"])) == {str}:
            return info.LiteralType(tuple(schema["expected"]))
        case scalar:
            return info.type_info(_SCALARS[scalar])


def _describe_model(kind: Any, config: dict[str, Any], schema: Any) -> info.Type:
    usual = import_module("pydantic").BaseModel.model_validate.__func__
    if set(config) != {"title"} or getattr(kind.model_validate, "__func__", None) is not usual:
        raise LookupError(kind)
    _require_harmless(schema)
    fields = (info.Field(name, name, _describe(one)) for name, one in schema["fields"].items())
    return info.StructType(kind, tuple(fields))


def _require_harmless(schema: Any) -> None:
    for key in schema.keys() - _HARMLESS_KEYS:
        if key not in ("custom_init", "root_model") or schema[key]:
            raise LookupError(key)
