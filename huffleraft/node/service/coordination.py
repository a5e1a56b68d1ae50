"""Transactions, range reads, leases, lock queues and watches on one node."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager

import anyio

from huffleraft.core import LogIndex
from huffleraft.errors import BadRequest, HistoryGone, OutcomeUnknown, ReadTimedOut
from huffleraft.node.consistency import Consistency
from huffleraft.node.kv.commands import Transact
from huffleraft.node.kv.costs import Cost
from huffleraft.node.kv.queries import (
    LeaseFound,
    LeaseHeld,
    LeaseKeys,
    LeaseOutside,
    Renew,
    Renewed,
    Select,
    Selected,
    TimeLeft,
    decode_answer,
    encode_query,
)
from huffleraft.node.kv.results import Transacted
from huffleraft.node.kv.transactions import Done, End, Transaction
from huffleraft.node.kv.watching import Watch, Watches
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.results import Refused
from huffleraft.node.service.keys import KeyOperations, refuse_other_kind, unwrap_result
from huffleraft.node.service.results import ApiOutcome


class Coordination(KeyOperations):
    """Adds transactions, leases and watches to `KeyOperations`, whose errors they raise too."""

    async def transact(
        self,
        transaction: Transaction,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        prefix: str = "",
    ) -> ApiOutcome[Transacted]:
        """Run *transaction* atomically.

        If the transaction ends a lease, this method waits until the lease's keys have been deleted.
        It raises Forbidden if the transaction would end a lease that has a key that does not start
        with *prefix*.

        Raises BadRequest if the transaction is invalid, TransactionRefused if one of its steps
        cannot be performed, and the errors of any write.
        """
        command = Transact(transaction, session, owner if session else None, prefix)
        machine = self._require_keys()
        deadline = anyio.current_time() + self._retries.seconds(timeout)
        answer = await self._write(command, timeout)
        result = unwrap_result(answer, session)
        if not isinstance(result, Transacted):
            refuse_other_kind(result)
        for lease in _still_ending(transaction, Done(steps=result.steps, succeeded=bool(result))):
            with anyio.CancelScope(deadline=deadline) as waiting:
                await machine.wait_for_end(lease, result.index)
            if waiting.cancelled_caught:
                raise OutcomeUnknown(f"lease {lease} has ended, but some of its keys remain")
        return ApiOutcome(result, answer.index, answer.term)

    async def cost(self, work: Transaction | Range, limit: int | None = None) -> Cost:
        """Estimate the cost of a transaction, or of reading at most *limit* keys of a range.

        This uses the node's own state, and has no timeout although it may wait for the disk.
        """
        return await self._require_keys().cost(work, limit)

    async def wait_for_lock(self, key: str, lease: int, after: LogIndex, seconds: float) -> bool:
        """Wait until a waiter in the queue of the lock *key* should try to acquire it again.

        The waiter is identified by its *lease*, and joined the queue at the log index *after*.
        Return True when the waiter is first in the queue and the lock is free, or when the waiter
        has left the queue. The waiter should then repeat its `Acquire` step. Return False if
        neither happens within *seconds*. This works on any node, not only on the leader.
        """
        machine = self._require_keys()
        with anyio.move_on_after(seconds):
            await machine.wait_for_lock(key, lease, after)
            return True
        return False

    async def select(
        self,
        first: bytes,
        end: bytes = b"",
        *,
        limit: int = 0,
        values: bool = True,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
    ) -> ApiOutcome[Selected]:
        """Read the keys from *first* up to but excluding *end*, all as of one log index.

        An empty *end* means that the range has no upper bound. If *limit* is not 0, at most that
        many keys are returned. Raises BadRequest if the result would exceed 16 MiB, and the errors
        of any read.
        """
        answer = await self._read(Select(first, end, limit, values), timeout, consistency)
        decoded = decode_answer(answer.payload)
        if isinstance(decoded, Refused):
            raise BadRequest(decoded.why)
        assert isinstance(decoded, Selected), "a range query returns Selected"
        return ApiOutcome(decoded, decoded.applied_index, answer.term)

    async def lease_keys(
        self,
        lease: int,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[LeaseHeld]:
        """Return the TTL of *lease* and the keys attached to it. This is a linearizable read."""
        answer = await self._read(LeaseKeys(lease), timeout, "linearizable")
        decoded = decode_answer(answer.payload)
        if isinstance(decoded, Refused):
            raise BadRequest(decoded.why)
        assert isinstance(decoded, LeaseHeld), "the answer has the type that the query calls for"
        return ApiOutcome(decoded, answer.index, answer.term)

    async def lease_outside(
        self,
        leases: tuple[int, ...],
        prefix: str,
        *,
        timeout: float | None = None,
    ) -> int:
        """Return the first of *leases* that has a key or a lock not starting with *prefix*.

        Return 0 if there is no such lease.
        """
        answer = await self._read(LeaseOutside(leases, prefix), timeout, "linearizable")
        decoded = decode_answer(answer.payload)
        assert isinstance(decoded, LeaseFound), "the answer has the type that the query calls for"
        return decoded.lease

    async def leases(
        self,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[tuple[int, ...]]:
        """Return the sorted ids of all leases that have not ended. This is a linearizable read."""
        now = await self.catch_up(timeout)
        leases = self._require_keys().leases
        running = tuple(sorted(lease for lease, seconds in leases.items() if seconds))
        return ApiOutcome(running, now, self._node.server.current_term)

    async def renew_lease(
        self,
        lease: int,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[float | None]:
        """Restart the TTL of *lease*. Return the TTL in seconds, or None if the lease has ended.

        The leader responds only after a quorum has confirmed that it is still the leader. Raises
        the errors of any read.
        """
        return await self._query_lease(Renew(lease), timeout)

    async def lease_time_left(
        self,
        lease: int,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[float | None]:
        """Return a lower bound on the seconds until *lease* expires, or None if it has ended."""
        return await self._query_lease(TimeLeft(lease), timeout)

    async def _query_lease(
        self,
        query: Renew | TimeLeft,
        timeout: float | None,
    ) -> ApiOutcome[float | None]:
        self._require_keys()
        payload, seconds = encode_query(query), self._retries.seconds(timeout)
        answer = await self._retries.attempt(
            lambda left: self._node.api.read(payload, left, forward=self._forward, of_leader=True),
            seconds,
        )
        decoded = decode_answer(answer.payload)
        assert isinstance(decoded, Renewed), "the answer has the type that the query calls for"
        return ApiOutcome(decoded.seconds, answer.index, answer.term)

    async def watch_from(
        self,
        after: LogIndex | None = None,
        *,
        timeout: float | None = None,
    ) -> LogIndex:
        """Return the log index after which a new watch starts.

        If *after* is given, it is returned. Otherwise the result is an index that includes every
        write acknowledged so far. Raises HistoryGone if the node no longer has all changes after
        that index, and the errors of any read.
        """
        machine = self._require_keys()
        if after is None or machine.watches is None:
            deadline = anyio.current_time() + self._retries.seconds(timeout)
            now = await self.catch_up(timeout)
            if machine.watches is None:  # The oldest cluster versions keep no history.
                with anyio.CancelScope(deadline=deadline):
                    await self._node.on_apply.wait_until(lambda: machine.watches is not None)
                now = self._node.applied
            after = now if after is None else after
        first = self._watches().history.first
        if after + 1 < first:
            raise HistoryGone(after + 1, first)
        return after

    def watching(
        self, keys: Range | frozenset[Range], after: LogIndex
    ) -> AbstractContextManager[Watch]:
        """Return a context manager that watches *keys* for changes after the index *after*."""
        return self._watches().watch(keys, after)

    def _watches(self) -> Watches:
        watches = self._require_keys().watches
        if watches is None:
            raise self._node.report.old_version or ReadTimedOut()
        return watches


def _still_ending(transaction: Transaction, done: Done) -> Iterator[int]:
    """Yield the leases that *transaction* ended and that still have keys left to delete."""
    # The lists of steps and results may differ in length. If a request reuses a session's sequence
    # number, it gets the results of the earlier request, which may have had other steps.
    steps = transaction.then if done.succeeded else transaction.otherwise
    for step, result in zip(steps, done.steps, strict=False):
        if isinstance(step, Transaction):
            yield from _still_ending(step, result)
        elif isinstance(step, End) and result.lease:
            yield result.lease
