"""Take pydantic's models apart and build them again. Only a program that has one imports pydantic.

A model is stored as a map of its fields, like a dataclass, and validated when it is decoded. Its
aliases and serializers describe its JSON, so they apply only to calls over HTTP.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from importlib import import_module
from typing import Any, get_args


def is_model(kind: Any) -> bool:
    """Return whether *kind* is a subclass of pydantic's `BaseModel`."""
    return hasattr(kind, "model_validate") and hasattr(kind, "__pydantic_root_model__")


def contents(model: Any, *, as_argument: bool = False) -> Any:
    """Return the values that `build` needs to make *model* again.

    An argument lacks the fields that its caller left unset, so that `exclude_unset` works on it.
    """
    if _is_root(model):
        return model.root
    omitted = left_unset(model) if as_argument else {}
    fields = (name for name in type(model).model_fields if omitted.get(name) is not True)
    return {name: getattr(model, name) for name in fields} | (model.model_extra or {})


def left_unset(model: Any) -> dict[str, Any]:
    """Return the unset fields that would get the same value again, as pydantic's `exclude`."""
    found: dict[str, Any] = {}
    for name, field in type(model).model_fields.items():
        value = getattr(model, name)
        if name not in model.model_fields_set and value == field.get_default(
            call_default_factory=True, validated_data=vars(model)
        ):
            found[name] = True
        elif is_model(type(value)):
            found[name] = left_unset(value)
    return found


def build(kind: Any, values: Any) -> Any:
    """Return the model of the class *kind* that has these `contents`. Raises ValueError."""
    return kind.model_validate(values, strict=False, by_alias=True, by_name=True)


def as_plain(value: Any) -> Any:
    """Convert a *value* in a model that only pydantic knows, such as a URL. Raises TypeError."""
    if hasattr(value, "get_secret_value"):
        raise TypeError(f"a {type(value).__name__} would be stored in clear text; use a plain type")
    try:
        return import_module("pydantic_core").to_jsonable_python(value)
    except RuntimeError as error:
        raise TypeError(str(error)) from None


def describe(hint: Any, seen: list[type]) -> Iterator[str]:
    """Yield the names of the fields of all models in the annotation *hint*."""
    if is_model(hint) and hint not in seen:
        seen.append(hint)
        for name, field in hint.model_fields.items():
            yield name
            yield from describe(field.annotation, seen)
    for inner in get_args(hint):
        yield from describe(inner, seen)


def dropped_fields(stored: Any, built: Any) -> Iterator[str]:
    """Yield each field of the *stored* contents that the models in *built* lack."""
    if is_model(type(built)) and _is_root(built):
        yield from dropped_fields(stored, built.root)
    elif hasattr(built, "__dict__") and isinstance(stored, dict) and not isinstance(built, dict):
        for name, part in stored.items():
            if hasattr(built, name):
                yield from dropped_fields(part, getattr(built, name))
            else:
                yield f"{type(built).__name__}.{name}"
    elif isinstance(built, dict) and isinstance(stored, dict):
        yield from dropped_fields(list(stored.values()), list(built.values()))
    elif isinstance(built, list | tuple | deque | set | frozenset) and isinstance(stored, list):
        for part, own in zip(stored, built, strict=False):
            yield from dropped_fields(part, own)


def _is_root(model: Any) -> bool:
    return bool(model.__pydantic_root_model__)
