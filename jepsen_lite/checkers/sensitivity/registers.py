"""Damage to a register: a lost write, a repeated write and a stale read."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from math import inf
from typing import Final

from jepsen_lite.checkers.evidence import end_of, is_failed, is_final, is_ok, last_at_each_node
from jepsen_lite.checkers.sensitivity.planting import (
    LOST,
    REPEATED,
    Damage,
    Planter,
    Site,
    argument,
    around,
    result,
    returning,
)
from jepsen_lite.history import Operation

_NEIGHBORS: Final = 100


class Registers(Planter):
    """The excerpt has some reads, and every write of the values that they might return."""

    writes = ("write", "cas")

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self._acknowledged = self.successful("write", "cas", "delete")
        self._readers: defaultdict[object, list[Operation]] = defaultdict(list)
        self._writers: defaultdict[object, list[Operation]] = defaultdict(list)
        for one in operations:
            if one.invoke.f != "read" and not is_failed(one):
                self._writers[_written(one)].append(one)
            elif is_ok(one):
                self._readers[result(one)].append(one)

    def site(self, write: Operation) -> Site:
        """Show the readers of *write* the value before it, or those of the next write its value."""
        nearby = around(self._acknowledged, write.invoked_at, _NEIGHBORS, 0)
        earlier = [one for one in nearby if end_of(one) < write.invoked_at]
        old, new = _written(earlier[-1]) if earlier else None, _written(write)
        if write.f == "cas":
            old = argument(write)[0]
        reads = self._reads_of(write)
        damage = {LOST: _showing(reads, old), "stale reads": _showing(reads[-1:], old)}
        values, excerpt = {old, new}, reads[:2] + reads[-2:]
        if write.f == "write" and (following := self._after(write)):
            reads = self._reads_of(following)
            damage[REPEATED] = _showing(reads, new)
            values.add(_written(following))
            excerpt += reads[-2:]
        excerpt += [_unconditional(one) for value in values for one in self._writers[value]]
        return Site(excerpt, damage)

    def _after(self, write: Operation) -> Operation | None:
        return next(iter(around(self._acknowledged, end_of(write), 0, 1)), None)

    def _reads_of(self, write: Operation) -> list[Operation]:
        """Return the reads that may have got their value from *write*."""
        following = self._after(write)
        replaced_at = inf if following is None else end_of(following)
        return [
            read
            for read in self._readers[_written(write)]
            if write.invoked_at < end_of(read) and read.invoked_at < replaced_at
        ]


class EventualRegisters(Planter):
    """The excerpt has the writes of one key, and its last final read at each node."""

    writes = ("write",)

    def site(self, write: Operation) -> Site:
        """Show the value before *write* instead of its own, or let one node keep it for good."""
        earlier = [one for one in self.successful("write") if end_of(one) < write.invoked_at]
        old = argument(earlier[-1]) if earlier else None
        finals = last_at_each_node(filter(is_final, self.successful("read")))
        damage = {
            LOST: _showing([read for read in finals if result(read) == argument(write)], old),
            "stale copies": _showing(finals[-1:], old),
        }
        return Site([*filter(self.is_write, self.operations), *finals], damage)


def _written(write: Operation) -> object:
    return argument(write)[1] if write.invoke.f == "cas" else argument(write)


def _unconditional(write: Operation) -> Operation:
    """Turn a cas into a write, because the excerpt may lack the value that it expected."""
    if write.f != "cas":
        return write
    invoke = replace(write.invoke, f="write", value=_written(write))
    completion = write.completion and replace(invoke, type=write.completion.type)
    return replace(write, invoke=invoke, completion=completion)


def _showing(reads: Sequence[Operation], value: object) -> Damage:
    lines = {read.invoked_at for read in reads}
    return lambda one: returning(one, value) if one.invoked_at in lines else one
