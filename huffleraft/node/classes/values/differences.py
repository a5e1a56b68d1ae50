"""Find all differences between what was sent or stored, and the value that is decoded from it.

`arrival` decides which of them an argument or a result may have, and `losses` does so for data.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from enum import Enum, auto
from itertools import chain, count
from typing import Any, Final, NamedTuple

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.columns import SCALARS
from huffleraft.node.classes.values.encoding import sort_sets
from huffleraft.node.classes.values.extras import Extras
from huffleraft.node.classes.values.forms import SETS, Form, form_of

KEY: Final = object()
"""The step from a dict to one of its keys."""


class Change(Enum):
    """How the two values of a `Pair` differ."""

    VALUE = auto()
    """They cannot be compared part by part. They may still be equal."""
    TYPE = auto()
    """They have different types. Their parts are compared too."""
    SIZE = auto()
    """They have different numbers of items, or different limits on that."""
    DROPPED = auto()
    """The field or key `step` is missing."""
    RENAMED = auto()
    """A model has taken `step` as the alias of a field."""
    NOT_A_FIELD = auto()
    """The attribute `step` is not encoded, and decoding does not give it the same value."""


class Pair(NamedTuple):
    """A part that was *sent*, and what has *arrived*. Both are at *step* in the pair *outer*."""

    sent: Any
    arrived: Any
    step: Any = None
    outer: Pair | None = None

    def outwards(self) -> Iterator[tuple[Any, Pair]]:
        """Yield each pair around this one, from the innermost, with the step that leads into it."""
        pair = self
        while pair.outer is not None:
            yield pair.step, pair.outer
            pair = pair.outer


def differences(sent: Any, arrived: Any) -> Iterator[tuple[Change, Pair]]:
    """Yield each difference, at any depth. Where *arrived* has a record, *sent* may have a dict."""
    pending = deque([Pair(sent, arrived)])
    while pending:
        pair = pending.popleft()
        form, other = form_of(type(pair.sent)), form_of(type(pair.arrived))
        inner = _paired(pair, form, other)
        if inner is None:
            yield Change.VALUE, pair
            continue
        if form is not other:
            yield Change.TYPE, pair
        if form.collection and other.collection and not _have_same_size(pair, form, other):
            yield Change.SIZE, pair
        if form.has_parts and not form.hold_only_parts([pair.sent]):
            for name in Extras().lost_beside(pair.sent, pair.arrived):
                yield Change.NOT_A_FIELD, Pair(None, None, name, pair)
        for step, part, counterpart in inner:
            if isinstance(counterpart, Change):
                yield counterpart, Pair(part, None, step, pair)
            elif not (type(part) is type(counterpart) in SCALARS and part == counterpart):
                pending.append(Pair(part, counterpart, step, pair))


def _have_same_size(pair: Pair, form: Form, other: Form) -> bool:
    if form.collection is other.collection is deque and pair.sent.maxlen != pair.arrived.maxlen:
        return False
    # A missing key or field is reported by its name, and a field may have gained its default.
    has_more = len(pair.sent) > len(pair.arrived)
    is_named = other.has_names or (other.collection is dict and has_more)
    return is_named or len(pair.sent) == len(pair.arrived)


def _paired(pair: Pair, form: Form, other: Form) -> Iterable[tuple[Any, Any, Any]] | None:
    """Return the step, the part and its counterpart for all parts, or None if they do not pair."""
    sent, arrived = pair.sent, pair.arrived
    if form.is_root or other.is_root:
        sent = sent.root if form.is_root else sent
        return [("root", sent, arrived.root if other.is_root else arrived)]
    if not (form.has_parts and other.has_parts):
        return None
    parts, others = form.parts(sent), other.parts(arrived)
    if not form.is_array and other.has_names:
        return _by_name(parts, others, other)
    if not form.is_array:
        return _by_key(parts, others) if other.collection is dict else None
    items = parts.values() if form.has_names else parts
    if other.has_names:
        names = chain(others, map(str, count(len(others))))
        return _by_name(dict(zip(names, items, strict=False)), others, other)
    if form.collection in SETS or other.collection in SETS:
        items, others = _in_one_order(items, others)
    return None if other.collection is dict else zip(count(), items, others)


def _by_name(parts: Any, others: dict[str, Any], form: Form) -> Iterator[tuple[Any, Any, Any]]:
    for name, part in parts.items():
        if name in others:
            yield name, part, others[name]
        elif form.is_model and name in (aliases := models.aliases(form.kind)):
            yield name, part, Change.RENAMED
            if field := aliases[name]:
                yield name, part, others[field]
        else:
            yield name, part, Change.DROPPED


def _by_key(parts: Any, others: Any) -> Iterator[tuple[Any, Any, Any]]:
    keys = dict(zip(others, others, strict=True))
    # The keys may have been converted. pydantic puts those of a TypedDict in its own order.
    has_order = isinstance(parts, OrderedDict) or parts.keys() != others.keys()
    if has_order and len(parts) == len(others):
        keys = dict(zip(parts, others, strict=True))
    for key, part in parts.items():
        if key in keys:
            yield from ((KEY, key, keys[key]), (key, part, others[keys[key]]))
        else:
            yield key, part, Change.DROPPED


def _in_one_order(items: Any, others: Any) -> tuple[list[Any], list[Any]]:
    """Pair the items that are equal, and the rest in the order of their bytes."""
    equal, counterparts = [], []
    with suppress(TypeError):  # A list or a dict cannot be looked up.
        distinct, own = dict.fromkeys(items), {one: one for one in others}
        equal = [one for one in distinct if one in own]
        counterparts = list(map(own.pop, equal))
        items, others = distinct.keys() - set(equal), own
    with suppress(TypeError):  # Only a model can encode a path, and only as a whole.
        items, others = sort_sets([items, others])
    return [*equal, *items], [*counterparts, *others]
