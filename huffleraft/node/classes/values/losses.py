"""Find the data that a version of the class has read, but could not write back."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from enum import Enum, auto
from typing import Any, Final

from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.values.differences import Change, Pair, differences
from huffleraft.node.classes.values.encoding import encode, encode_canonical
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.hooks import decode_untyped, encode_part
from huffleraft.node.classes.values.repairs import Repair
from huffleraft.node.classes.values.replayed import unknown_fields
from huffleraft.node.classes.values.schema import Schema

UNKNOWN: Final = (Change.DROPPED, Change.RENAMED)


class Purpose(Enum):
    """Why stored data is decoded. That decides how much of it may be lost."""

    QUERY = auto()
    """Nothing is written back, so anything may be ignored."""
    REPLAY = auto()
    """A call runs on every node, so only the checks in `replayed` apply."""
    COMMAND = auto()
    """A command runs on the leader, so no field may be lost."""
    COMMAND_AFTER_ANOTHER_VERSION = auto()
    """The same, but another version of the class may have led, so no value may change either."""

    def given(self, repair: Repair | None) -> Purpose:
        """Return the purpose for data with this *repair*. A version knows only annotated types."""
        if self is Purpose.COMMAND and repair is not None and repair.names_a_class():
            return Purpose.COMMAND_AFTER_ANOTHER_VERSION
        return self


def require_whole(
    schema: Schema, data: bytes, value: Any, purpose: Purpose, changes: Changes, where: str
) -> bool:
    """Raise ClassMismatch unless *value* has all of the *data* in *where* that *purpose* needs.

    Return True only if *value* is encoded as exactly that data.
    """
    if purpose is Purpose.REPLAY:
        changes.report_unknown(unknown_fields(schema, data, value), where, refuse=True)
    if purpose in (Purpose.REPLAY, Purpose.QUERY):
        return False
    if encodes_to(data, value) or encodes_to(data, value, encode_canonical):
        return True
    found = list(differences(decode_untyped(data), value))
    changes.report_unknown(fields_with(UNKNOWN, found, changes.removed), where, refuse=True)
    if purpose is Purpose.COMMAND_AFTER_ANOTHER_VERSION:
        changed = [(change, pair) for change, pair in found if _is_changed(change, pair)]
        for field in sorted(fields_with(list(Change), changed, changes.removed)):
            accept = f", or list {field} in __removed__ to accept that" if field else ""
            raise changes.mismatch(
                f"this version of the class would change {field or 'a value'} in {where} by "
                f"reading it; run a version that keeps it{accept}"
            )
    return False


def require_same_numbers(schema: Schema, data: bytes, value: Any) -> None:
    """Raise TypeError if a number is an int in *data*, but a float in the decoded *value*.

    This happens if a new version of the class annotates an attribute as float. Each node would
    convert it when it restarts, at another index of the log, so the replicas would diverge.
    """
    if schema.has_floats and encode_canonical(value) != data:
        for _, pair in differences(decode_untyped(data), value):
            if type(pair.sent) is int and type(pair.arrived) is float:
                raise TypeError("a stored int would become a float; annotate it as int | float")


def fields_with(
    changes: Collection[Change], found: Iterable[tuple[Change, Pair]], removed: Collection[str]
) -> set[str]:
    """Return each field in which one of the *changes* was *found*, unless it is *removed*."""
    # A value does not know the name of its TypedDict.
    keys = {f"dict.{name.partition('.')[2]}" for name in removed}
    return {_field_of(*one) for one in found if one[0] in changes}.difference(removed, keys)


def encodes_to(data: bytes, value: Any, encoder: Callable[[Any], bytes] = encode) -> bool:
    """Return whether *value* is encoded as *data*, which shows that it has lost nothing of that."""
    try:
        return encoder(value) == data
    except (TypeError, OverflowError):  # `__post_init__` may have stored anything.
        return False


def _field_of(change: Change, pair: Pair) -> str:
    """Return the innermost field around *pair*, as `Class.field`. It is empty outside a record."""
    for step, outer in pair.outwards():
        form = form_of(type(outer.arrived))
        if change is Change.DROPPED or (form.has_names and not form.is_root):
            return f"{form.kind.__name__ if form.has_names else 'dict'}.{step}"
    return ""


def _is_changed(change: Change, pair: Pair) -> bool:
    if change is not Change.VALUE:
        return change is Change.SIZE and not isinstance(pair.sent, dict)
    stored, value = pair.sent, pair.arrived
    with suppress(TypeError, OverflowError):  # `__post_init__` may have stored anything.
        return not (stored == value or encode_part(stored) == encode_part(value))
    return True
