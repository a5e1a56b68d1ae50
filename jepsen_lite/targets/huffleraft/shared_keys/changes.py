"""Merge the responses of all watches into one record of which log entry changed which keys."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from itertools import islice, pairwise
from operator import itemgetter

import msgspec

from huffleraft.node.kv.changes import Change, KeyValue
from jepsen_lite.history import EventType, Operation
from jepsen_lite.workload.recorder import FINAL


class WatchResponse(msgspec.Struct, frozen=True):
    """A watch response. *changes* lists all changes up to the log index *index*."""

    index: int
    changes: tuple[Change, ...]


class Changes:
    """The changes reported by the watches in *operations*.

    `faults` holds a message for each inconsistency between the watches.
    """

    def __init__(self, operations: Iterable[Operation]) -> None:
        self.faults: list[str] = []
        self.by_index: dict[int, dict[str, KeyValue]] = {}
        """For each log index, the new state of every key that the entry changed."""
        self.reach = 0
        """The watches together covered the log without gaps up to this index."""
        self.deliveries = 0
        """The total number of changes that watches received.

        A change received twice counts twice.
        """
        watches = [one for one in operations if one.f == "watch" and one.completion is not None]
        responses = [
            (one, msgspec.convert(one.completion.extra["told"], WatchResponse))
            for one in watches
            if one.completion is not None and one.completion.type is EventType.OK
        ]
        for one, response in responses:
            self._record(one, response)
        self._indexes = sorted(self.by_index)
        for one, response in responses:
            self._check_complete(one, response)
        for one, response in sorted(responses, key=lambda pair: _after(pair[0])):
            if _after(one) <= self.reach:
                self.reach = max(self.reach, response.index)
        self._check_history_gone(watches)
        self._by_key: dict[str, list[tuple[int, KeyValue]]] = {}
        for index in self._indexes:
            for key, state in self.by_index[index].items():
                self._by_key.setdefault(key, []).append((index, state))

    @property
    def keys(self) -> Iterable[str]:
        """Every key that appears in a reported change."""
        return self._by_key.keys()

    def of(self, key: str, first: int = 0) -> Iterator[tuple[int, KeyValue]]:
        """Yield (index, new state) for each change to *key* at or after the log index *first*."""
        changes = self._by_key.get(key, [])
        return islice(changes, bisect_left(changes, first, key=_index), None)

    def before(self, key: str, index: int) -> KeyValue:
        """Return the state of *key* just before the entry at *index* was applied."""
        changes = self._by_key.get(key, [])
        at = bisect_left(changes, index, key=_index)
        return changes[at - 1][1] if at else KeyValue(key, None)

    def _record(self, watch: Operation, response: WatchResponse) -> None:
        """Record a watch response. Check that its changes are in order and match other watches."""
        indexes = [_after(watch), *(change.index for change in response.changes)]
        for before, after in pairwise(indexes):
            if after <= before:
                self.faults.append(f"{identify(watch)} received index {after} after {before}")
        for change in response.changes:
            self.deliveries += 1
            keys = {one.key: one for one in change.keys}
            known = self.by_index.setdefault(change.index, keys)
            if known != keys:
                self.faults.append(
                    f"{identify(watch)} saw the entry at index {change.index} change "
                    f"{_listed(keys)}, but another watch saw a different change to {_listed(known)}"
                )
                self.by_index[change.index] = known | keys

    def _check_complete(self, watch: Operation, response: WatchResponse) -> None:
        """Check that *watch* received every known change in the range that its response covers."""
        first = bisect_left(self._indexes, _after(watch) + 1)
        last = bisect_left(self._indexes, response.index + 1)
        missed = set(self._indexes[first:last]) - {change.index for change in response.changes}
        if missed:
            where = ", ".join(map(str, sorted(missed)[:3]))
            self.faults.append(
                f"{identify(watch)} watched indexes {_after(watch) + 1} to {response.index} "
                f"but missed the changes at {where}"
            )

    def _check_history_gone(self, watches: Iterable[Operation]) -> None:
        """Check that every `history-gone` error from a watch was justified.

        That error means that the node has discarded the requested changes. After all faults have
        healed, the run ends with final watches, which fetch the changes that the nodes still have.
        An error was unjustified if a final watch receives changes that the error reported as
        discarded.
        """
        firsts: dict[bool, dict[int, Operation]] = {True: {}, False: {}}
        for one in watches:
            if one.completion is not None and one.completion.error == "history-gone":
                body = msgspec.convert(one.completion.extra["told"], dict[str, object])
                is_final = bool(one.invoke.extra.get(FINAL))
                firsts[is_final].setdefault(int(str(body["first"])), one)
            elif one.completion is not None and one.completion.type is EventType.OK:
                if not one.invoke.extra.get(FINAL) or _after(one):
                    continue
                firsts[True].setdefault(0, one)
        if not firsts[True]:
            return
        known = min(firsts[True])
        for first, one in sorted((firsts[True] | firsts[False]).items()):
            if first > known:
                self.faults.append(
                    f"{identify(one)} got history-gone for the changes before index {first}, but "
                    f"those from index {known} on were still available at the end of the run"
                )


_index = itemgetter(0)


def _after(watch: Operation) -> int:
    return int(str(watch.invoke.value))


def _listed(keys: Iterable[str]) -> str:
    return " and ".join(sorted(keys))


def identify(operation: Operation) -> str:
    """Identify *operation* in a message by its process, its node and its line in the history."""
    served = operation.completion.extra.get("served_by") if operation.completion else None
    at = f" at {served}" if served else ""
    return f"process {operation.process}{at}, line {operation.invoked_at},"
