"""Correct two things that go wrong with pydantic's defaults."""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy
from typing import Any, Literal, TypeVar, get_args, get_origin

from msgspec import ValidationError

from huffleraft.node.classes.values.columns import Column, group_by_type, pick, put
from huffleraft.node.classes.values.forms import form_of, groups_in
from huffleraft.node.classes.values.hooks import is_encodable

T = TypeVar("T")


def pydantic_defaults(hint: Any) -> dict[str, Any]:
    """Return each `Field(...)` of the dataclass *hint*. msgspec takes it for the default itself."""
    defaults = form_of(get_origin(hint) or hint).class_defaults
    return {name: one for name, one in defaults.items() if type(one).__name__ == "FieldInfo"}


def with_defaults(column: Column) -> Column:
    """Give the decoded records in *column* the defaults that they lack. Raises ValidationError."""
    for kind, positions in group_by_type(column):
        form, values = form_of(kind), pick(column, positions)
        if defaults := pydantic_defaults(kind):
            for record in values:
                _fill_in(record, defaults)
        parts = {label: with_defaults(part) for label, part in form.split(values).items()}
        put(column, positions, form.join(values, parts))  # The items of a set have new hashes.
    return column


def _fill_in(record: Any, defaults: dict[str, Any]) -> None:
    parts = form_of(type(record)).parts(record)
    own = getattr(record, "__dict__", parts)
    lacking = {it: one for it, one in defaults.items() if own.get(it, one) is one}
    for name, field in lacking.items():
        if field.is_required():
            raise ValidationError(f"{type(record).__name__} lacks its required field {name}")
        parts[name] = field.get_default(call_default_factory=True, validated_data=parts)
        object.__setattr__(record, name, parts[name])
    if lacking and hasattr(record, "__post_init__"):
        record.__post_init__()


def with_needed_tags(send: Callable[[Any], T], argument: Any) -> T:
    """Return `send(argument)`. If that fails, try again with the tags of its models marked as set.

    An unset field is not sent, but a union may need it to tell its models apart. Such a tag is a
    `Literal`, usually of one value. Marking only what is needed keeps `exclude_unset` right.
    """
    for has_one_value in (True, False):
        try:
            return send(argument)
        except Exception:
            if not is_encodable(argument):
                raise
        _mark_tags(argument := deepcopy(argument), has_one_value=has_one_value)
    return send(argument)


def _mark_tags(argument: Any, *, has_one_value: bool) -> None:
    for form, values in groups_in(argument):
        for name, field in form.kind.model_fields.items() if form.is_model else ():
            is_literal = get_origin(field.annotation) is Literal
            if is_literal and (len(get_args(field.annotation)) == 1 or not has_one_value):
                for one in values:
                    one.__pydantic_fields_set__.add(name)
