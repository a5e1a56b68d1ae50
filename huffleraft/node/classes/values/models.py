"""Take pydantic's models apart and build them again. Only a program that has one imports pydantic.

A model is stored as a map of its fields, like a dataclass, and validated when it is decoded. Its
aliases and serializers describe its JSON, so they apply only to calls over HTTP.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from importlib import import_module
from inspect import signature
from types import FunctionType
from typing import Any, Final, get_args

_PYDANTIC_MIN: Final = (2, 11)


def is_model(kind: Any) -> bool:
    """Return whether *kind* is a subclass of pydantic's `BaseModel`."""
    return hasattr(kind, "model_validate") and hasattr(kind, "__pydantic_root_model__")


def require_supported(kind: Any) -> None:
    """Raise TypeError if *kind* is a class of pydantic that could not be decoded."""
    if not is_model(kind):
        if hasattr(kind, "parse_obj") and hasattr(kind, "__fields__"):
            raise TypeError(f"{kind.__name__} is a model of pydantic 1, but needs 2.11 or later")
        return
    version = import_module("pydantic").VERSION
    if tuple(map(int, version.split(".")[:2])) < _PYDANTIC_MIN:
        raise TypeError(f"{kind.__name__} needs pydantic 2.11 or later, but {version} is installed")
    if kind.model_config.get("table"):
        raise TypeError(f"{kind.__name__} belongs to a database; use a SQLModel without table=True")


def contents(model: Any, *, as_argument: bool = False) -> Any:
    """Return the values that `build` needs to make *model* again.

    An argument lacks the fields that its caller left unset, so that `exclude_unset` works on it.
    """
    if is_root(model):
        return model.root
    fields = type(model).__pydantic_fields__
    if as_argument:
        omitted = left_unset(model)
        fields = [name for name in fields if omitted.get(name) is not True]
    return {name: getattr(model, name) for name in fields} | (model.__pydantic_extra__ or {})


def left_unset(model: Any) -> dict[str, Any]:
    """Return the unset fields that would get the same value again, as pydantic's `exclude`."""
    found: dict[str, Any] = {}
    for name, field in type(model).model_fields.items():
        value = getattr(model, name)
        if (
            name not in model.model_fields_set
            and _is_constant(field.default_factory)
            and value == field.get_default(call_default_factory=True, validated_data=vars(model))
        ):
            found[name] = True
        elif is_model(type(value)):
            found[name] = left_unset(value)
    return found


def _is_constant(factory: Any) -> bool:
    """Return whether *factory* gives the same default on a node, as `date.today` may not."""
    if is_model(factory):
        return all(_is_constant(one.default_factory) for one in factory.model_fields.values())
    if isinstance(factory, FunctionType):
        return not (factory.__code__.co_names or factory.__closure__)
    return factory is None or getattr(factory, "__module__", "") in ("builtins", "collections")


def build(kind: Any, values: Any) -> Any:
    """Return the model of the class *kind* that has these `contents`. Raises ValueError."""
    is_usual = has_usual_validate(kind)
    validate = kind.model_validate if is_usual else kind.__pydantic_validator__.validate_python
    return validate(values, strict=False, by_alias=True, by_name=True)


@lru_cache(maxsize=1024)
def has_usual_validate(kind: Any) -> bool:
    """Return whether `model_validate` takes pydantic's parameters. SQLModel's takes others."""
    try:
        signature(kind.model_validate).bind(None, strict=False, by_alias=True, by_name=True)
    except TypeError:
        return False
    return True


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


@lru_cache(maxsize=1024)
def aliases(kind: Any) -> dict[str, str | None]:
    """Return the field that each alias of *kind* fills, or None if it gives only a part to one."""
    found = {}
    for name, field in kind.model_fields.items():
        for choice in getattr(field.validation_alias, "choices", [field.validation_alias]):
            first, *rest = getattr(choice, "path", [choice])
            found[first] = None if rest else name
    return found


def reads_any_key(kind: Any) -> bool:
    """Return whether *kind* is a model whose own code sees the dict that it is built from."""
    validators = kind.__pydantic_decorators__.model_validators if is_model(kind) else {}
    return any(one.info.mode != "after" for one in validators.values())


def is_root(model: Any) -> bool:
    """Return whether *model* is a `RootModel`, which is stored as its only value."""
    return bool(model.__pydantic_root_model__)
