"""Decide whether an argument or a result arrives as it was sent.

A difference is allowed only if it is one of these conversions:

- An equal value arrives: a datetime in UTC, a `Counter` as a dict, a `StrEnum` member as a string.
- A tuple arrives as a list.
- A plain value, such as a string or a dict, becomes what the annotation asks for. So does any other
  value if the annotation `is_concrete`. A model has converted its fields when it was made.
- A record that is built from a dict converts the plain values in it.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime, time
from typing import Any, Final

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.columns import SCALARS
from huffleraft.node.classes.values.differences import KEY, Change, Pair, differences
from huffleraft.node.classes.values.extras import why_lost
from huffleraft.node.classes.values.forms import SETS, form_of
from huffleraft.node.classes.values.hints import is_concrete
from huffleraft.node.classes.values.likeness import are_alike

_PLAIN: Final = SCALARS | {list, tuple, dict}


class ValueChanged(TypeError):  # noqa: N818  # our style omits the Error suffix
    """An argument or a result would arrive with another value than it has."""


def require_equal(
    sent: Any, arrived: Any, hint: Any, name: str, ignores: Callable[[str], bool] | None = None
) -> None:
    """Raise ValueChanged unless *sent*, which is *name* and has this *hint*, *arrived* as it was.

    Only with *ignores* may a record convert the dict that it is built from. That function says
    whether the record may also drop a key, which it gets as `Class.key`.
    """
    for change, pair in differences(sent, arrived):
        is_built = ignores is not None and _is_up_to_record(change, pair, ignores)
        if not (is_built or _is_equal(change, pair) or _is_asked_for(change, pair, hint)):
            raise ValueChanged(_explained(change, pair, name))


def _is_up_to_record(change: Change, pair: Pair, ignores: Callable[[str], bool]) -> bool:
    """Return whether *pair* is a plain value or a key, in a dict that has become a record."""
    around = [outer for _, outer in pair.outwards()]
    records = [one for one in around if form_of(type(one.arrived)).fields is not None]
    if not records or type(records[0].sent) not in _PLAIN:
        return False
    if change is Change.DROPPED:
        kind = type(around[0].arrived)
        return models.reads_any_key(kind) or ignores(f"{kind.__name__}.{pair.step}")
    forms = (form_of(type(one.arrived)) for one in records)
    runs_code = any(form.runs_code or form.is_model for form in forms)
    return change is Change.RENAMED or (runs_code and type(pair.sent) in _PLAIN)


def _is_equal(change: Change, pair: Pair) -> bool:
    sent, arrived = pair.sent, pair.arrived
    form, other = form_of(type(sent)), form_of(type(arrived))
    if change is Change.TYPE and form.fields is not None and other.fields is not None:
        # The receiver has its own import of the class, and perhaps another version of it.
        return form.kind.__name__ == other.kind.__name__ or bool(sent == arrived)
    if change is Change.TYPE:
        bases = {form.collection, other.collection}
        is_alike = bases == {dict} or bases <= set(SETS) or form.collection is other.kind is tuple
        return is_alike or (form.kind, other.kind) == (tuple, list)
    if isinstance(sent, datetime) and isinstance(arrived, datetime) and sent.tzinfo is not None:
        sent = sent.astimezone(UTC)  # In the hour that occurs twice, `==` is false across zones.
    if isinstance(sent, time) and isinstance(arrived, time) and sent.tzinfo and not arrived.tzinfo:
        return False  # `==` ignores a zone whose offset depends on the date.
    return change is Change.VALUE and (bool(sent == arrived) or are_alike(sent, arrived))


def _is_asked_for(change: Change, pair: Pair, hint: Any) -> bool:
    kind, other = type(pair.sent), type(pair.arrived)
    is_in_model = any(form_of(type(outer.arrived)).is_model for _, outer in pair.outwards())
    if kind is other or {kind, other} <= SCALARS or is_in_model:
        return False
    if change is Change.SIZE:  # A set drops the items that are repeated.
        return other in SETS and form_of(kind).collection not in SETS
    is_subclass = form_of(other).fields is not None and issubclass(kind, other)
    is_converted = kind in _PLAIN or (not is_subclass and is_concrete(hint))
    return is_converted and change in (Change.VALUE, Change.TYPE)


def _explained(change: Change, pair: Pair, name: str) -> str:
    """Say where *pair* is, from the innermost record on, what happens to it, and what to do."""
    path = ""
    for step, outer in pair.outwards():
        if change is Change.NOT_A_FIELD:
            return why_lost(type(outer.sent), step)
        if named := [it for it in (outer.sent, outer.arrived) if form_of(type(it)).has_names]:
            name = f"{type(named[0]).__name__}.{step}"
            break
        path = (".keys()" if step is KEY else f"[{step!r:.40}]") + path
    where, kind, other = name + path, type(pair.sent), type(pair.arrived)
    if change is Change.DROPPED:
        return f"{where} would be lost, because the annotation lacks that field"
    if change is Change.SIZE or (pair.step is KEY and kind is other):
        return f"{where} would arrive with another length, maxlen or order; send it as a list"
    if kind is other:
        return f"{where} would arrive with another value; no validator or serializer may change it"
    return (
        f"the {kind.__name__} in {where} would arrive as a {other.__name__}; annotate its exact "
        "type there, or if that place may hold anything, convert it to a string, a number, a list "
        "or a dict first"
    )
