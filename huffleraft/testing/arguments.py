"""Generate arguments for the methods of a replicated class, from their annotations."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from types import UnionType
from typing import Annotated, Any, Final, Union, get_args, get_origin, get_type_hints, is_typeddict

from hypothesis import reject
from hypothesis import strategies as st

from huffleraft.node.classes.methods import Method
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.models import build, is_model

_NUMBERS: Final = st.integers(-1, 3)
_NAMES: Final = st.sampled_from("abcdef")
_SMALL: Final[dict[Any, st.SearchStrategy[Any]]] = {
    int: _NUMBERS | st.integers(-(1 << 63), 1 << 63),
    str: _NAMES | st.text(),
    Any: _NUMBERS | _NAMES,
}
"""Hypothesis strategies for method arguments, by type.

They favor a few small values, so that different calls often get the same arguments.
"""


def arguments_of(method: Method) -> st.SearchStrategy[tuple[Any, ...]]:
    """Return a strategy for the positional arguments of *method*."""
    return st.tuples(*map(values_of, method.parameters.values()))


def values_of(hint: Any) -> st.SearchStrategy[Any]:
    """Return a strategy for the values that fit the annotation *hint*."""
    if hint in tuple(_SMALL):
        return _SMALL[hint]
    origin, inner = get_origin(hint), get_args(hint)
    if origin is Annotated and inner[0] is str:
        for pattern in filter(None, (getattr(one, "pattern", None) for one in inner[1:])):
            return st.from_regex(pattern, fullmatch=True)
    if not _needs_help(hint, []):
        return st.from_type(hint)
    if origin is None:
        fields = {it: _deferred(one) for it, one in _fields(hint).items()}
        return st.fixed_dictionaries(fields).map(lambda values: _build(hint, values))
    if origin in (Union, UnionType, Annotated):
        return st.one_of(*map(values_of, inner[:1] if origin is Annotated else inner))
    if origin is tuple and ... not in inner:
        return st.tuples(*map(values_of, inner))
    if issubclass(origin, Mapping):
        return st.dictionaries(values_of(inner[0]), values_of(inner[-1]), max_size=3)
    items = st.lists(values_of(inner[0]), max_size=3)
    return items.map(origin) if origin in (tuple, set, frozenset, deque) else items


def _deferred(hint: Any) -> st.SearchStrategy[Any]:
    return st.deferred(lambda: values_of(hint))  # A record may contain itself.


def _needs_help(hint: Any, seen: list[Any]) -> bool:
    """Return whether *hint* has `Any` or a model in it, which Hypothesis cannot generate."""
    if hint is Any or is_model(hint):
        return True
    if hint in seen:
        return False
    seen.append(hint)
    return any(_needs_help(one, seen) for one in (*get_args(hint), *_fields(hint).values()))


def _fields(hint: Any) -> dict[str, Any]:
    """Return the annotation of each field of *hint*, if it is a record."""
    if is_model(hint):
        return {
            name: Annotated[(one.annotation, *one.metadata)] if one.metadata else one.annotation
            for name, one in hint.model_fields.items()
        }
    if not isinstance(hint, type):
        return {}
    if is_typeddict(hint):
        return get_type_hints(hint)
    return {name: get_type_hints(hint).get(name, Any) for name in form_of(hint).names.values()}


def _build(kind: Any, values: dict[str, Any]) -> Any:
    try:
        return build(kind, values) if is_model(kind) else kind(**values)
    except ValueError:  # A validator has refused these values.
        reject()
