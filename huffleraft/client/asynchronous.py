"""The client for tasks, on asyncio or trio."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, closing
from pathlib import Path
from typing import Any, Self, TypeVar

import anyio

from huffleraft.client import (
    coordination_requests,
    key_requests,
    lock_async,
    member_requests,
    method_requests,
    node_requests,
)
from huffleraft.client.async_transport import Http
from huffleraft.client.key_requests import PAGE_KEYS, PAGE_KEYS_MAX
from huffleraft.client.lock_async import Lock
from huffleraft.client.outcomes import (
    CasOutcome,
    Deleted,
    Joined,
    Leads,
    Left,
    Listed,
    MembersChanged,
    Newcomer,
    Page,
    Read,
    Roster,
    TakenSnapshot,
    Transacted,
    Upgraded,
    Written,
)
from huffleraft.client.retries import Send, Steps
from huffleraft.client.state import ClientState, Patience
from huffleraft.client.watch_requests import WatchRequests
from huffleraft.consistency import Consistency
from huffleraft.kv.change_iterators import AsyncChanges
from huffleraft.kv.transactions import Add, Compare, Delete, Step
from huffleraft.tls.files import TlsFiles

T = TypeVar("T")


class Client:
    """Talks to the cluster of *endpoints*: HOST:PORT each, or one text with commas between.

    None, the address of a store that listens nowhere, raises ValueError as no endpoint does.

    Any number of tasks may share it.  Every operation raises OperationFailed, and InvalidKey or
    ValueTooLarge before it asks; one that is cancelled may take effect all the same.
    *dice* draws the pauses and the endpoint to begin with.  With *tls* it speaks HTTPS, with nodes
    that the authority named there has certified.  *token* shows who asks: a text, or the path of a
    file that holds it.  All these files may be replaced while it runs.
    """

    def __init__(
        self,
        endpoints: Sequence[str] | str | None,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] | None = None,
        tls: TlsFiles | None = None,
        token: str | Path | None = None,
    ) -> None:
        self._state = ClientState(endpoints, patience, dice, token, encrypted=tls is not None)
        self._http = Http(tls)

    @property
    def endpoint(self) -> str:
        """The node to be asked next: the last one that answered, or the next in turn."""
        return self._state.endpoint

    @property
    def sessions(self) -> tuple[int, ...]:
        """The ids of the sessions it keeps that no operation uses now; the last one is next."""
        return self._state.free_sessions

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close all connections; operations after it raise RuntimeError."""
        await self._http.aclose()

    async def get(
        self,
        key: str,
        *,
        consistency: Consistency = "linearizable",
        max_staleness: float | None = None,
    ) -> Read:
        """The value of *key*; false where it is missing.

        A stale answer says in `staleness` how stale it may be; one that could be older than
        *max_staleness* seconds is refused, and another node is asked.
        """
        return await self._run(
            key_requests.get(self._state, key, consistency=consistency, max_staleness=max_staleness)
        )

    async def page(
        self,
        prefix: str = "",
        after: str = "",
        *,
        limit: int = PAGE_KEYS,
        values: bool = False,
        consistency: Consistency = "linearizable",
    ) -> Page:
        """Keys in order, all of the state at one index.

        Those that begin with *prefix*, at most *limit* (up to 1,000) behind *after*; with *values*
        also theirs.  Raises ValueError for a limit out of bounds.
        """
        return await self._run(
            key_requests.page(
                self._state, prefix, after, limit=limit, values=values, consistency=consistency
            )
        )

    async def scan(
        self, prefix: str = "", *, values: bool = True, consistency: Consistency = "linearizable"
    ) -> AsyncIterator[Listed]:
        """All keys that begin with *prefix*, in order, page by page.

        Each page is an operation with a deadline of its own, and the state at one index; a key
        that is written meanwhile may be met or not.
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
        """The keys that begin with *prefix*, in order; as `scan`."""
        async for listed in self.scan(prefix, values=False, consistency=consistency):
            yield listed.key

    async def set(self, key: str, value: bytes) -> Written:
        """Give *key* the value *value*."""
        return await self._run(key_requests.put(self._state, key, value))

    async def delete(self, key: str) -> Deleted:
        """Remove *key*; it may be missing."""
        return await self._run(key_requests.delete(self._state, key))

    async def cas(self, key: str, old: bytes | None, new: bytes) -> CasOutcome:
        """Give *key* the value *new* if it has *old*, None for a missing one; else false."""
        return await self._run(key_requests.cas(self._state, key, old, new))

    async def transact(
        self,
        *then: Step,
        when: Sequence[Compare] = (),
        otherwise: Sequence[Step] = (),
    ) -> Transacted:
        """Do the steps *then* if all of *when* hold, else *otherwise*: whole or not at all.

        It is false where the conditions did not hold.  Raises TransactionRefused where a step
        cannot be done.
        """
        return await self._run(coordination_requests.transact(self._state, then, when, otherwise))

    async def add(self, key: str, amount: int = 1) -> int:
        """Add *amount* to the decimal number that *key* holds, if it is there; the sum."""
        done = await self.transact(Add(key, amount))
        return int(done.steps[0].keys[0].value or b"0")

    async def delete_prefix(self, prefix: str) -> int:
        """Remove all keys that begin with *prefix*, at most 10,000, or none; how many it were."""
        return (await self.transact(Delete(prefix=prefix))).steps[0].count

    async def renew(self, lease: int) -> float | None:
        """Give *lease* its full term again: its seconds; None where it is over."""
        return await self._run(coordination_requests.renew(self._state, lease))

    def watch(
        self, key: str | None = None, *, prefix: str = "", after: int | None = None
    ) -> AsyncChanges:
        """Return an endless iterator over the changes of *key*, or of the keys under *prefix*.

        It starts after the index *after*.  Without one, it starts on entering `async with`, or else
        when the first change is awaited; it does not report earlier writes.

        Raises HistoryGone if the cluster no longer has some of the changes, and OperationFailed if
        no node answers.  To resume, pass the index of the last change as *after*.
        """
        requests = WatchRequests(self._state, key, prefix)
        return AsyncChanges(
            lambda: self._run(requests.current_index()),
            lambda index: self._run(requests.changes(index)),
            after,
        )

    def lock(
        self, key: str, *, ttl: int = 10, value: bytes = b"", timeout: float | None = None
    ) -> AbstractAsyncContextManager[Lock]:
        """Hold the lock *key* while an `async with` block runs; *value* becomes the key's value.

        If the holder dies, the lock is free again after *ttl* seconds.  If the lock is lost, the
        block is cancelled and LockLost is raised.  Raises TimeoutError if the lock could not be
        acquired within *timeout* seconds.
        """
        return lock_async.hold(self._state, self._run, key, ttl=ttl, value=value, timeout=timeout)

    async def call(self, method: Callable[..., Any] | str, *arguments: Any, **named: Any) -> Any:
        """What *method* of the replicated class returns; it, or its name, may be given.

        A command runs once however often it has to be sent.  Raises MethodRaised with the name of
        what it raised.
        """
        return await self._run(method_requests.call(self._state, method, arguments, named))

    async def register(self) -> int:
        """Begin a session and keep it for a write to come; its id."""
        return await self._run(key_requests.register(self._state))

    async def members(self) -> Roster:
        """Who belongs to the cluster, as the node that is asked knows it."""
        return await self._run(member_requests.members(self._state))

    async def join(
        self, address: str, *, node_id: str | None = None, learner: bool = False
    ) -> Joined:
        """Bring the node at *address* one step nearer to being a voter, or a *learner*.

        It must be *node_id*, if that is given.  What comes back says whether there is more to do;
        if so, ask again.  OperationFailed has the code `member-refused` where it is not let in,
        and `member-unreachable` where it does not answer.
        """
        return await self._run(
            member_requests.join(self._state, address, node_id=node_id, learner=learner)
        )

    async def remove(self, node_id: str, *, force: bool = False) -> Left:
        """Remove a member; one that was removed before is no failure.

        OperationFailed has the code `quorum-at-risk` where the others would be no quorum, unless
        *force*, and `no-such-member` where it never was one.
        """
        return await self._run(member_requests.remove(self._state, node_id, force=force))

    async def change_members(
        self,
        *,
        add: Sequence[Newcomer | str] = (),
        promote: Sequence[str] = (),
        remove: Sequence[str] = (),
        force: bool = False,
    ) -> MembersChanged:
        """Bring several members one step nearer to what they are to be, all in one change.

        *add* names newcomers, or their addresses; *promote* learners that are to vote.  While one
        that is to vote has not caught up, newcomers become learners and nothing else is done; then
        all voters change at once.  OperationFailed is as for `join` and `remove`.
        """
        return await self._run(
            member_requests.change_members(
                self._state, add=add, promote=promote, remove=remove, force=force
            )
        )

    async def upgrade(self) -> Upgraded:
        """Raise the cluster to the newest level that the node asked understands.

        From then on no member can run an older release.  OperationFailed has the code
        `member-refused` where a member does not understand that level yet.
        """
        return await self._run(member_requests.upgrade(self._state))

    async def transfer(self, to: str | None = None) -> Leads:
        """Let the voter *to* lead, or whichever is best able to; who leads then.

        OperationFailed has the code `transfer-refused` where it is no voter or lacks too much of
        the log, and `transfer-undecided` where it may lead yet.
        """
        return await self._run(member_requests.transfer(self._state, to))

    async def set_log_level(self, level: str) -> None:
        """Have the node that is asked log `debug`, `info`, `warning` or `error` and worse."""
        await self._run(node_requests.log_level(self._state, level))

    async def take_snapshot(self) -> TakenSnapshot:
        """Have the node that is asked take a snapshot now, and give room on its disk back."""
        return await self._run(node_requests.take_snapshot(self._state))

    async def _run(self, steps: Steps[T]) -> T:
        """Take *steps* to their end; closed where they are left early, they give back all."""
        with closing(steps):
            response = None
            while True:
                try:
                    step = steps.send(response)
                except StopIteration as end:
                    result: T = end.value
                    return result
                if isinstance(step, Send):
                    response = await self._http.ask(step)
                else:
                    response = None
                    await anyio.sleep(step.seconds)
