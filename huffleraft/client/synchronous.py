"""The client for threads and scripts: no event loop anywhere."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import AbstractContextManager, closing
from pathlib import Path
from typing import Any, Self, TypeVar

from huffleraft.client import (
    coordination_requests,
    key_requests,
    lock_sync,
    member_requests,
    method_requests,
    node_requests,
)
from huffleraft.client.key_requests import PAGE_KEYS, PAGE_KEYS_MAX
from huffleraft.client.lock_sync import SyncLock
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
from huffleraft.client.sync_transport import Http
from huffleraft.client.watch_requests import WatchRequests
from huffleraft.consistency import Consistency
from huffleraft.kv.change_iterators import iterate_changes
from huffleraft.kv.changes import Change
from huffleraft.kv.transactions import Add, Compare, Delete, Step
from huffleraft.tls.files import TlsFiles

T = TypeVar("T")


class SyncClient:
    """Talks to the cluster of *endpoints*: HOST:PORT each, or one text with commas between.

    None, the address of a store that listens nowhere, raises ValueError as no endpoint does.

    Any number of threads may share it.  Every operation raises OperationFailed, and InvalidKey or
    ValueTooLarge before it asks; one that is interrupted may take effect all the same.
    Deadlines hold for everything but the look-up of a host's name, which is the system's.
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

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Close all connections; operations after it raise RuntimeError."""
        self._http.close()

    def get(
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
        return self._run(
            key_requests.get(self._state, key, consistency=consistency, max_staleness=max_staleness)
        )

    def page(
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
        return self._run(
            key_requests.page(
                self._state, prefix, after, limit=limit, values=values, consistency=consistency
            )
        )

    def scan(
        self, prefix: str = "", *, values: bool = True, consistency: Consistency = "linearizable"
    ) -> Iterator[Listed]:
        """All keys that begin with *prefix*, in order, page by page.

        Each page is an operation with a deadline of its own, and the state at one index; a key
        that is written meanwhile may be met or not.
        """
        after: str | None = ""
        while after is not None:
            page = self.page(
                prefix, after, limit=PAGE_KEYS_MAX, values=values, consistency=consistency
            )
            yield from page.keys
            after = page.next

    def keys(self, prefix: str = "", *, consistency: Consistency = "linearizable") -> Iterator[str]:
        """The keys that begin with *prefix*, in order; as `scan`."""
        for listed in self.scan(prefix, values=False, consistency=consistency):
            yield listed.key

    def set(self, key: str, value: bytes) -> Written:
        """Give *key* the value *value*."""
        return self._run(key_requests.put(self._state, key, value))

    def delete(self, key: str) -> Deleted:
        """Remove *key*; it may be missing."""
        return self._run(key_requests.delete(self._state, key))

    def cas(self, key: str, old: bytes | None, new: bytes) -> CasOutcome:
        """Give *key* the value *new* if it has *old*, None for a missing one; else false."""
        return self._run(key_requests.cas(self._state, key, old, new))

    def transact(
        self,
        *then: Step,
        when: Sequence[Compare] = (),
        otherwise: Sequence[Step] = (),
    ) -> Transacted:
        """Do the steps *then* if all of *when* hold, else *otherwise*: whole or not at all.

        It is false where the conditions did not hold.  Raises TransactionRefused where a step
        cannot be done.
        """
        return self._run(coordination_requests.transact(self._state, then, when, otherwise))

    def add(self, key: str, amount: int = 1) -> int:
        """Add *amount* to the decimal number that *key* holds, if it is there; the sum."""
        done = self.transact(Add(key, amount))
        return int(done.steps[0].keys[0].value or b"0")

    def delete_prefix(self, prefix: str) -> int:
        """Remove all keys that begin with *prefix*, at most 10,000, or none; how many it were."""
        return (self.transact(Delete(prefix=prefix))).steps[0].count

    def renew(self, lease: int) -> float | None:
        """Give *lease* its full term again: its seconds; None where it is over."""
        return self._run(coordination_requests.renew(self._state, lease))

    def watch(
        self, key: str | None = None, *, prefix: str = "", after: int | None = None
    ) -> Generator[Change, None, None]:
        """Return an endless iterator over the changes of *key*, or of the keys under *prefix*.

        It starts after the index *after*.  Without one, this call asks the cluster for its index,
        so the iterator reports every write that is made after the call returns.

        Raises HistoryGone if the cluster no longer has some of the changes, and OperationFailed if
        no node answers.  To resume, pass the index of the last change as *after*.
        """
        requests = WatchRequests(self._state, key, prefix)
        if after is None:
            after = self._run(requests.current_index())
        return iterate_changes(lambda index: self._run(requests.changes(index)), after)

    def lock(
        self, key: str, *, ttl: int = 10, value: bytes = b"", timeout: float | None = None
    ) -> AbstractContextManager[SyncLock]:
        """Hold the lock *key* while a `with` block runs; *value* becomes the key's value.

        If the holder dies, the lock is free again after *ttl* seconds.  If the lock is lost,
        `is_held` turns false and LockLost is raised at the end of the block.  Raises TimeoutError
        if the lock could not be acquired within *timeout* seconds.
        """
        return lock_sync.hold(self._state, self._run, key, ttl=ttl, value=value, timeout=timeout)

    def call(self, method: Callable[..., Any] | str, *arguments: Any, **named: Any) -> Any:
        """What *method* of the replicated class returns; it, or its name, may be given.

        A command runs once however often it has to be sent.  Raises MethodRaised with the name of
        what it raised.
        """
        return self._run(method_requests.call(self._state, method, arguments, named))

    def register(self) -> int:
        """Begin a session and keep it for a write to come; its id."""
        return self._run(key_requests.register(self._state))

    def members(self) -> Roster:
        """Who belongs to the cluster, as the node that is asked knows it."""
        return self._run(member_requests.members(self._state))

    def join(self, address: str, *, node_id: str | None = None, learner: bool = False) -> Joined:
        """Bring the node at *address* one step nearer to being a voter, or a *learner*.

        It must be *node_id*, if that is given.  What comes back says whether there is more to do;
        if so, ask again.  OperationFailed has the code `member-refused` where it is not let in,
        and `member-unreachable` where it does not answer.
        """
        return self._run(
            member_requests.join(self._state, address, node_id=node_id, learner=learner)
        )

    def remove(self, node_id: str, *, force: bool = False) -> Left:
        """Remove a member; one that was removed before is no failure.

        OperationFailed has the code `quorum-at-risk` where the others would be no quorum, unless
        *force*, and `no-such-member` where it never was one.
        """
        return self._run(member_requests.remove(self._state, node_id, force=force))

    def change_members(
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
        return self._run(
            member_requests.change_members(
                self._state, add=add, promote=promote, remove=remove, force=force
            )
        )

    def upgrade(self) -> Upgraded:
        """Raise the cluster to the newest level that the node asked understands.

        From then on no member can run an older release.  OperationFailed has the code
        `member-refused` where a member does not understand that level yet.
        """
        return self._run(member_requests.upgrade(self._state))

    def transfer(self, to: str | None = None) -> Leads:
        """Let the voter *to* lead, or whichever is best able to; who leads then.

        OperationFailed has the code `transfer-refused` where it is no voter or lacks too much of
        the log, and `transfer-undecided` where it may lead yet.
        """
        return self._run(member_requests.transfer(self._state, to))

    def set_log_level(self, level: str) -> None:
        """Have the node that is asked log `debug`, `info`, `warning` or `error` and worse."""
        self._run(node_requests.log_level(self._state, level))

    def take_snapshot(self) -> TakenSnapshot:
        """Have the node that is asked take a snapshot now, and give room on its disk back."""
        return self._run(node_requests.take_snapshot(self._state))

    def _run(self, steps: Steps[T], pause: Callable[[float], None] = time.sleep) -> T:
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
                    response = self._http.ask(step)
                else:
                    response = None
                    pause(step.seconds)
