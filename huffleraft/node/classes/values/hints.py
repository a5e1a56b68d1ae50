"""Read what Python's annotations say, beyond the structure that `type_tree` describes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import Enum
from types import UnionType
from typing import (
    Annotated,
    Any,
    ClassVar,
    Final,
    Literal,
    NotRequired,
    Required,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

from huffleraft.node.classes.values.columns import IMMUTABLE
from huffleraft.node.classes.values.forms import COLLECTIONS, form_of
from huffleraft.node.classes.values.hooks import CONTAINERS
from huffleraft.node.classes.values.models import is_model

_ADDRESS: Final = re.compile(r" at 0x\w+")


def is_constant(hint: Any) -> bool:
    """Return whether *hint* is ClassVar or Final, which excludes an attribute from the state."""
    return any(one in (ClassVar, Final) for one in (hint, get_origin(hint)))


def meaning_of(hint: Any) -> Any:
    """Return what *hint* stands for if it is an alias or a NewType, or else *hint*."""
    return getattr(hint, "__value__", getattr(hint, "__supertype__", hint))


def is_concrete(hint: Any, seen: tuple[Any, ...] = ()) -> bool:
    """Return True only if *hint* names the exact type of each value in it, unlike `Sequence`."""
    origin, arguments = get_origin(hint) or hint, get_args(hint)
    if (
        origin in (*IMMUTABLE, bytearray, Literal, ClassVar, None, ...)
        or is_model(origin)
        or hint in seen
    ):
        return True
    if meaning_of(hint) is not hint:
        arguments = (meaning_of(hint),)
    elif origin is Annotated:
        arguments = arguments[:1]
    elif origin not in (Union, UnionType, Final, Required, NotRequired, *COLLECTIONS, *CONTAINERS):
        if not isinstance(origin, type) or issubclass(origin, Enum):
            return isinstance(origin, type)
        is_record = form_of(origin).has_names or hasattr(origin, "__required_keys__")
        arguments = tuple(_annotations_of(origin).values()) if is_record else ()
    return bool(arguments) and all(is_concrete(one, (*seen, hint)) for one in arguments)


def describe_limits(hint: Any, seen: list[Any], *, in_model: bool = False) -> Iterator[str]:
    """Yield words for the enums, literals, constraints and validators in the annotation *hint*.

    A version of a class that adds a member to an enum, or loosens a constraint, can store rows that
    the version before it cannot read. These words let the nodes tell the two apart.
    """
    origin, arguments = get_origin(hint) or hint, get_args(hint)
    if origin is Literal or origin is Annotated:
        kept = int(origin is Annotated)
        yield from map(_stable, arguments[kept:])
        arguments = arguments[:kept]
    elif in_model:  # The structure has only the names of a model's fields.
        yield getattr(origin, "__name__", "")
    if origin not in seen:
        seen.append(origin)
        yield from _describe_class(origin, seen, in_model=in_model)
    for inner in arguments:
        yield from describe_limits(inner, seen, in_model=in_model)


def _describe_class(kind: Any, seen: list[Any], *, in_model: bool) -> Iterator[str]:
    if meaning_of(kind) is not kind:
        yield from describe_limits(meaning_of(kind), seen, in_model=in_model)
    elif isinstance(kind, type) and issubclass(kind, Enum):
        yield from (_stable(member.value) for member in kind)
    elif is_model(kind):
        decorators = kind.__pydantic_decorators__
        yield from (*decorators.field_validators, *decorators.model_validators)
        yield from map(_stable, sorted(kind.model_config.items()))
        for field in kind.model_fields.values():
            yield from map(_stable, field.metadata)
            yield from describe_limits(field.annotation, seen, in_model=True)
    elif isinstance(kind, type):
        if hasattr(kind, "__post_init__"):
            yield "__post_init__"
        for name, inner in _annotations_of(kind).items():
            yield from [name] if in_model else ()
            yield from describe_limits(inner, seen, in_model=in_model)


def _annotations_of(kind: type) -> dict[str, Any]:
    try:
        return get_type_hints(kind, include_extras=True)
    except (NameError, TypeError):  # pydantic has its own ways to resolve the names in a record.
        return {}


def _stable(value: Any) -> str:
    """Return a text for *value* that is the same in every process."""
    return _ADDRESS.sub("", repr(value))
