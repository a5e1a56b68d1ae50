"""Encode the calls on one key as small integers, to make the linearizability search fast.

Definite calls (those with a known outcome) are numbered in the order in which they returned.
Indefinite calls get the subsequent numbers, in the order in which they were invoked.

The *frontier* is the first definite call that has not been linearized yet. A call can be linearized
next only if it was invoked before the frontier call returned. So if a call beyond the frontier is
already linearized, it was in flight when the frontier call returned. Each call in flight is given a
bit position, called its *slot*. The set of linearized definite calls is stored as the frontier plus
one bit per slot. This takes one bit per client, regardless of the history's length (rule 1 in
`search`).

Values are numbered too. One extra number, `nothing`, means that a call requires no value or writes
no value. The search keeps counters for each value, including `nothing`. The counters for `nothing`
are meaningless, but updating them avoids a special case.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush
from typing import assert_never

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.history.models import INITIAL, Action, Cas, Delete, Mismatch, Read, Write, changes
from jepsen_lite.support.values import Value


@dataclass(slots=True)
class Layout:
    """The encoded calls on one key.

    `calls_at` maps a call's number to its index in the input. Three lists give, for each call:

    - `requires`: the value that the register must hold for the call to be legal.
    - `watches`: the value that the call compares the register with. This is the required value, or
      the `old` of a mismatch. An indefinite cas watches its `old` but requires nothing, because it
      need not take effect.
    - `makes`: the value that the call writes.
    """

    definite: int
    nothing: int
    initial: int
    calls_at: list[int]
    requires: list[int] = field(default_factory=list)
    watches: list[int] = field(default_factory=list)
    makes: list[int] = field(default_factory=list)
    bits: list[int] = field(default_factory=list)
    arrivals: list[tuple[int, ...]] = field(default_factory=list)
    """Entry i lists the definite calls that were invoked between the returns of calls i-1 and i."""
    indefinite_open: list[int] = field(default_factory=list)
    """For each definite call, the number of indefinite calls invoked before it returned."""

    def is_mismatch(self, call: int) -> bool:
        """Return whether *call* is a failed cas that did not report the register's actual value.

        Such a call shows only that the register did not hold the expected value.
        """
        return self.requires[call] == self.nothing != self.watches[call]


def lay_out(calls: Sequence[Call]) -> Layout:
    """Encode *calls* for the search. This takes linear time, apart from sorting."""
    returns = {at: end for at, call in enumerate(calls) if (end := call.returned) is not None}
    definite = sorted(returns, key=returns.__getitem__)
    indefinite = sorted(
        (at for at, call in enumerate(calls) if call.returned is None and changes(call.action)),
        key=lambda at: calls[at].invoked,
    )
    calls_at = definite + indefinite
    values = [_values(calls[at].action) for at in calls_at]
    numbers: dict[Value | _Never, int] = {INITIAL: 0}
    for number in (value for triple in values for value in triple if value is not _NOTHING):
        numbers.setdefault(number, len(numbers))
    nothing = numbers[_NOTHING] = len(numbers)
    layout = Layout(len(definite), nothing, numbers[INITIAL], calls_at)
    for call, (requires, watches, makes) in enumerate(values):
        is_definite = call < layout.definite
        layout.requires.append(numbers[requires] if is_definite else nothing)
        layout.watches.append(numbers[watches])
        layout.makes.append(numbers[makes])
    _assign_slots(layout, [calls[at] for at in calls_at])
    return layout


class _Never:
    """A placeholder that is not equal to any value that a client can write."""


_NOTHING = _Never()


def _values(action: Action) -> tuple[Value | _Never, Value | _Never, Value | _Never]:
    """Return the values that *action* requires, watches and writes, as defined in `Layout`."""
    match action:
        case Read(value):
            return value, value, _NOTHING
        case Write(value):
            return _NOTHING, _NOTHING, value
        case Delete():
            return _NOTHING, _NOTHING, None
        case Cas(old, new):
            return old, old, _NOTHING if old == new else new
        case Mismatch(old, observed):
            if observed is None:
                return _NOTHING, old, _NOTHING
            # This cas reports a mismatch, yet it observed the very value that it expected. That is
            # illegal in every state, so make the call require a value that is never written.
            seen: Value | _Never = _Never() if observed.value == old else observed.value
            return seen, seen, _NOTHING
        case _:
            assert_never(action)


def _assign_slots(layout: Layout, calls: Sequence[Call]) -> None:
    """Fill in the `bits`, `arrivals` and `indefinite_open` of *layout* in one pass over events."""
    free: list[int] = []
    slots = 0
    layout.bits = [0] * layout.definite
    arrived: list[int] = []
    indefinite = 0
    for _, call, is_return in sorted(_events(calls)):
        if is_return:
            layout.arrivals.append(tuple(arrived))
            layout.indefinite_open.append(indefinite)
            arrived.clear()
            heappush(free, layout.bits[call])
        elif call >= layout.definite:
            indefinite += 1
        else:
            if not free:
                heappush(free, 1 << slots)
                slots += 1
            layout.bits[call] = heappop(free)
            arrived.append(call)


def _events(calls: Sequence[Call]) -> Iterable[tuple[int, int, bool]]:
    for at, call in enumerate(calls):
        yield call.invoked, at, False
        if call.returned is not None:
            yield call.returned, at, True
