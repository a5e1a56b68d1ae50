"""The operations of `RaftStore` on keys.

After editing this file, run `python -m tests.project.generate_sync` to update `SyncRaftStore`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager

import msgspec

from huffleraft.client.arguments import check_lease, check_page, check_steps, check_watch
from huffleraft.client.locking.async_lock import Lock
from huffleraft.client.outcomes import (
    Attempt,
    CasOutcome,
    Deleted,
    Listed,
    Mismatch,
    Page,
    Read,
    Transacted,
    Written,
)
from huffleraft.core import LogIndex
from huffleraft.node.consistency import Consistency
from huffleraft.node.kv.change_iterators import AsyncChanges
from huffleraft.node.kv.changes import Change
from huffleraft.node.kv.queries import PAGE_KEYS, PAGE_KEYS_MAX
from huffleraft.node.kv.results import Changed
from huffleraft.node.kv.transactions import Add, Compare, Delete, Step, Transaction
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.ranges import Range
from huffleraft.node.service.parts import OpenedNode
from huffleraft.raftstore.locks import LocalLocks
from huffleraft.raftstore.node import NodeOperations


class StoreOperations(NodeOperations):
    """One node of a replicated key-value store.

    You can call an operation on any node. The node forwards it to the leader if necessary.
    *timeout* is in seconds, and None means `NodeSettings.request_timeout`. *session* holds a
    session id and a sequence number. A write that is repeated with the same *session* is applied
    only once.

    A write raises OutcomeUnknown if the node cannot tell whether the write will take effect. A read
    that is not confirmed in time raises ReadTimedOut. Errors such as NoLeader, Overloaded,
    InvalidKey and ValueTooLarge mean that the operation had no effect. All of these are in
    `huffleraft.errors`.
    """

    def __init__(self, opened: OpenedNode) -> None:
        super().__init__(opened)
        self._keys = self.local_api.patient
        self._locks = LocalLocks(opened, self._closing)

    async def _begin_closing(self) -> None:
        await super()._begin_closing()
        await self._locks.leave_queues()

    async def set(
        self,
        key: str,
        value: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
    ) -> Written:
        """Set *key* to *value*."""
        outcome = await self._keys.set(key, value, timeout=timeout, session=session)
        return _to_written(outcome.result, self._attempts(outcome.index, outcome.term))

    async def get(
        self,
        key: str,
        *,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: float | None = None,
    ) -> Read:
        """Read *key*. The result is falsy if the key is missing.

        For a `stale` read, the result's `staleness` says how far out of date the value may be. A
        `stale` read raises TooStale if this node's data could be more than *max_staleness* seconds
        out of date.
        """
        outcome = await self._keys.get(
            key, timeout=timeout, consistency=consistency, max_staleness=max_staleness
        )
        found = outcome.result
        return Read(
            value=found.value,
            version=found.version,
            index=found.index,
            staleness=outcome.staleness,
            attempts=self._attempts(found.applied_index, outcome.term),
        )

    async def delete(
        self, key: str, *, timeout: float | None = None, session: SessionStamp | None = None
    ) -> Deleted:
        """Delete *key*. Deleting a missing key is not an error."""
        outcome = await self._keys.delete(key, timeout=timeout, session=session)
        attempts = self._attempts(outcome.index, outcome.term)
        return Deleted(replayed=outcome.result.replayed, attempts=attempts)

    async def cas(
        self,
        key: str,
        old: bytes | None,
        new: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
    ) -> CasOutcome:
        """Compare and set: set *key* to *new* if its value is *old*.

        An *old* of None means that the key must be missing. If the key has a different value, the
        result is a `Mismatch`, which is falsy and contains that value.
        """
        outcome = await self._keys.cas(key, old, new, timeout=timeout, session=session)
        result, attempts = outcome.result, self._attempts(outcome.index, outcome.term)
        if isinstance(result, Changed):
            return _to_written(result, attempts)
        return Mismatch(
            current=result.current,
            version=result.version,
            replayed=result.replayed,
            attempts=attempts,
        )

    async def page(
        self,
        prefix: str = "",
        after: str = "",
        *,
        limit: int = PAGE_KEYS,
        values: bool = False,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
    ) -> Page:
        """List up to *limit* keys that start with *prefix*, beginning after the key *after*.

        The keys are sorted, and are all read at the same log index. If *values* is true, their
        values are included. To get the next page, pass the result's `next` as *after*. On the last
        page, `next` is None.
        """
        check_page(prefix, after, limit)
        outcome = await self._keys.page(
            prefix, after, limit=limit, values=values, timeout=timeout, consistency=consistency
        )
        return Page(
            keys=msgspec.convert(outcome.result.keys, tuple[Listed, ...], from_attributes=True),
            next=outcome.result.next,
            index=outcome.result.applied_index,
            staleness=outcome.staleness,
            attempts=self._attempts(outcome.index, outcome.term),
        )

    async def scan(
        self, prefix: str = "", *, values: bool = True, consistency: Consistency = "linearizable"
    ) -> AsyncIterator[Listed]:
        """Yield every key that starts with *prefix*, in order, with its version and value.

        The keys are fetched a page at a time. Different pages may be read at different log indexes,
        so a concurrent write may or may not be seen.
        """
        after: str | None = ""
        while after is not None:
            page = await self.page(
                prefix, after, limit=PAGE_KEYS_MAX, values=values, consistency=consistency
            )
            for listed in page.keys:
                yield listed
            after = page.next

    async def keys(
        self, prefix: str = "", *, consistency: Consistency = "linearizable"
    ) -> AsyncIterator[str]:
        """Like `scan`, but yield only the names of the keys."""
        async for listed in self.scan(prefix, values=False, consistency=consistency):
            yield listed.key

    async def transact(
        self,
        *then: Step,
        when: Sequence[Compare] = (),
        otherwise: Sequence[Step] = (),
        timeout: float | None = None,
        session: SessionStamp | None = None,
    ) -> Transacted:
        """Run a transaction atomically.

        If all conditions in *when* hold, the steps in *then* are run. If not, the steps in
        *otherwise* are run, and the result is falsy.

        If a step cannot be performed, nothing is changed, and this raises TransactionRefused.
        """
        transaction = Transaction(tuple(when), then, tuple(otherwise))
        check_steps(transaction)
        outcome = await self._keys.transact(transaction, timeout=timeout, session=session)
        return Transacted(
            succeeded=outcome.result.succeeded,
            steps=outcome.result.steps,
            index=outcome.result.index,
            replayed=outcome.result.replayed,
            attempts=self._attempts(outcome.index, outcome.term),
        )

    async def add(
        self,
        key: str,
        amount: int = 1,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
    ) -> int:
        """Add *amount* to the decimal integer stored in *key*, and return the sum.

        A missing key counts as 0.
        """
        done = await self.transact(Add(key, amount), timeout=timeout, session=session)
        return int(done.steps[0].keys[0].value or b"0")

    async def delete_prefix(
        self, prefix: str, *, timeout: float | None = None, session: SessionStamp | None = None
    ) -> int:
        """Atomically delete all keys that start with *prefix*, and return how many there were.

        Above 10,000 keys or 64 MiB of values, this deletes none and raises TransactionRefused.
        """
        done = await self.transact(Delete(prefix=prefix), timeout=timeout, session=session)
        return done.steps[0].count

    async def renew(self, lease: int, *, timeout: float | None = None) -> float | None:
        """Restart the TTL of *lease*. Return the TTL in seconds, or None if the lease has ended."""
        check_lease(lease)
        return (await self._keys.renew_lease(lease, timeout=timeout)).result

    def watch(
        self, key: str | None = None, *, prefix: str = "", after: LogIndex | None = None
    ) -> AsyncChanges:
        """Return an endless iterator over the changes to *key*, or to the keys under *prefix*.

        The watch reports the changes after the log index *after*. If *after* is None, it reports
        the changes made after the watch starts. With `SyncRaftStore`, the watch starts before this
        call returns. With `RaftStore`, it starts when you enter it with `async with`. If you do not
        use `async with`, it starts when you first wait for a change.

        Raises HistoryGone if the node has already discarded a requested change, and Stopping if the
        node closes.
        """
        check_watch(key, prefix, after)
        return AsyncChanges(
            self._keys.watch_from,
            lambda index: self.changes(key, prefix=prefix, after=index),
            after,
        )

    async def changes(
        self, key: str | None = None, *, prefix: str = "", after: LogIndex | None = None
    ) -> tuple[tuple[Change, ...], LogIndex]:
        """Wait for the next batch of changes that `watch` would report.

        Return the changes and a log index. To get the next batch, pass that index as *after*.
        """
        check_watch(key, prefix, after)
        keys = Range.of_prefix(prefix) if key is None else Range.of_key(key)
        with (
            self._closing.interruptible(),
            self._keys.watching(keys, await self._keys.watch_from(after)) as watch,
        ):
            return await watch.next(), watch.position

    def lock(
        self, key: str, *, ttl: int = 10, value: bytes = b"", timeout: float | None = None
    ) -> AbstractAsyncContextManager[Lock]:
        """Return a context manager that holds the lock *key*, and stores *value* in that key.

        Raises TimeoutError if the lock is not acquired within *timeout* seconds; None waits
        forever. If the holder dies, the lock is freed after *ttl* seconds.

        If the lock is lost, its `is_held` becomes false, and leaving the `with` block raises
        LockLost. `RaftStore` also cancels the body of the block. With `SyncRaftStore`, the body
        keeps running.

        This is the same lock as `Client.lock`. If the cluster is unavailable, the node retries each
        request for `NodeSettings.request_timeout` seconds, and then raises OperationFailed. The
        call can therefore take longer than *timeout*.

        If the node closes, a call that is waiting for the lock raises Stopping. A lock that is
        already held is not released until its TTL runs out.
        """
        return self._locks.hold(key, ttl, value, timeout)


def _to_written(changed: Changed, attempts: tuple[Attempt, ...]) -> Written:
    return Written(
        index=changed.index, version=changed.version, replayed=changed.replayed, attempts=attempts
    )
