"""Check that locks were mutually exclusive and that no lease expired early."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

import msgspec

from huffleraft.node.kv.transactions import Put, Transaction
from jepsen_lite.history import Operation
from jepsen_lite.support.clock import seconds
from jepsen_lite.targets.huffleraft.shared_keys.changes import Changes, identify
from jepsen_lite.targets.huffleraft.shared_keys.order import (
    Order,
    as_transaction,
    decode_response,
    is_ok,
)
from jepsen_lite.workload.recorder import SHARED

LOCK: Final = f"{SHARED}lock/"
"""The prefix of the keys that serve as locks."""


@dataclass(frozen=True, slots=True)
class Held:
    """A period in which a client held a lock, from log index *begin* to *end*.

    *end* is None if the lock was never freed.
    """

    lock: str
    lease: int
    begin: int
    end: int | None


class Leases:
    """The locks that were held during a run.

    `faults` holds a message for each violation of the guarantees of locks and leases.
    """

    def __init__(self, operations: Sequence[Operation], changes: Changes, order: Order) -> None:
        self.faults: list[str] = []
        self.held: dict[int, Held] = {}
        """Every acquisition of a lock, by lease id."""
        self.renewed = 0
        """The number of lease renewals that were acknowledged."""
        self.expired = 0
        """The number of leases that expired because they were not renewed."""
        self._changes = changes
        self._asked_for = set(order.places.values())
        for lock in filter(_is_lock, changes.keys):
            self._find_holders(lock)
        transactions = [(one, as_transaction(one)) for one in operations if one.f == "transaction"]
        self._check_fencing_tokens([one for one, _ in transactions if is_ok(one)])
        for one, asked in transactions:
            if (place := order.places.get(one.invoked_at)) in changes.by_index:
                self.faults += self._stale_writes(one, asked, place)
        self._check_expiry(operations)

    def _find_holders(self, lock: str) -> None:
        """Record each holder of *lock*, and check that the lock was freed between holders."""
        changes = [*self._changes.of(lock), (None, None)]
        for (index, state), (next_index, after) in pairwise(changes):
            if index is None or state is None or state.value is None:
                continue
            self.held[state.lease] = Held(lock, state.lease, index, next_index)
            if after is not None and after.value is not None:
                self.faults.append(
                    f"{lock} was acquired at index {next_index} while still held since {index}"
                )

    def _check_fencing_tokens(self, transactions: Sequence[Operation]) -> None:
        """Check that each acquisition of a lock got a higher fencing token than the one before."""
        numbers: dict[str, dict[int, int]] = defaultdict(dict)
        for one in transactions:
            ran = decode_response(one)
            for done in ran.steps:
                if done.lease and done.keys:
                    numbers[done.keys[0].key][ran.index] = done.keys[0].created
        for lock, tokens in numbers.items():
            for (earlier, number), (later, higher) in pairwise(sorted(tokens.items())):
                if higher <= number:
                    self.faults.append(
                        f"the fencing token of {lock} did not increase: it was {number} at index "
                        f"{earlier} and {higher} at index {later}"
                    )

    def _stale_writes(self, one: Operation, asked: Transaction, place: int) -> Iterator[str]:
        """Describe each write that used a stale fencing token or a lease that had ended.

        *one* is the operation that wrote, and *place* is the log index at which it took effect.
        """
        for condition in asked.when:
            lock, number = condition.key or "", condition.to
            if isinstance(number, int) and number and _is_lock(lock):
                now = self._changes.before(lock, place).created
                if now != number:
                    yield (
                        f"{identify(one)} wrote at index {place} with the stale fencing token "
                        f"{number}; by then {lock} had {f'token {now}' if now else 'no holder'}"
                    )
        for step in asked.then:
            held = self.held.get(step.lease or 0) if isinstance(step, Put) else None
            if held is not None and held.end is not None and held.end < place:
                yield (
                    f"{identify(one)} wrote at index {place} under lease {held.lease} of "
                    f"{held.lock}, which had ended at index {held.end}"
                )

    def _check_expiry(self, operations: Sequence[Operation]) -> None:
        """Check that each lease lasted for its full TTL after its last grant or renewal.

        Only acknowledged grants and renewals count. Clients cannot see exactly when a TTL starts or
        when a lease expires, so the check uses two bounds:

        - The TTL cannot have started before the holder sent its request.
        - The lease must have expired by the time that any client saw the log index of the expiry,
          or a higher index.

        If these two times are less than the TTL apart, the lease expired early.
        """
        promised: dict[int, int] = defaultdict(int)
        for one in filter(is_ok, operations):
            for lease, ttl in self._granted_ttls(one):
                promised[lease] = max(promised[lease], one.invoke.time + round(ttl * 1e9))
        seen = _first_seen_times(operations)
        for held in self.held.values():
            if held.end is None or held.end in self._asked_for:
                continue
            self.expired += 1
            at = bisect_left(seen, held.end, key=lambda one: one[0])
            if at < len(seen) and seen[at][1] < promised[held.lease]:
                early = seconds(promised[held.lease] - seen[at][1])
                self.faults.append(
                    f"lease {held.lease} of {held.lock} expired at index {held.end}, "
                    f"at least {early:.3f} s early"
                )

    def _granted_ttls(self, one: Operation) -> Iterator[tuple[int, float]]:
        """Yield (lease id, TTL in seconds) for each lease that the operation granted or renewed."""
        assert one.completion is not None, "an acknowledged operation must have a completion"
        if one.f == "renew":
            self.renewed += 1
            body = msgspec.convert(one.completion.extra["told"], dict[str, float])
            yield int(str(one.invoke.value)), body["seconds"]
        elif one.f == "transaction":
            results = decode_response(one).steps
            for step, done in zip(as_transaction(one).then, results, strict=False):
                if isinstance(step, Put) and step.ttl is not None and done.lease:
                    yield done.lease, step.ttl


def _is_lock(key: str) -> bool:
    return key.startswith(LOCK)


def _first_seen_times(operations: Sequence[Operation]) -> list[tuple[int, int]]:
    """Return sorted (index, time) pairs that show when clients learned of each log index.

    Each pair gives the earliest time at which any client saw that index or a higher one.
    """
    ends = [one.completion for one in operations if one.completion is not None]
    seen = sorted(
        (index, end.time) for end in ends if isinstance(index := end.extra.get("index"), int)
    )
    earliest = seen[-1][1] if seen else 0
    for at in reversed(range(len(seen))):
        earliest = min(earliest, seen[at][1])
        seen[at] = (seen[at][0], earliest)
    return seen
