"""The client requests that have arrived at this node and have not been answered yet.

The core knows a request only by its `ref`; all other details are kept here. Each request finishes
exactly once: it succeeds, is rejected, or times out. If the core replies to a request that has
already timed out, the reply is ignored. That is safe, because the core has no notion of time and
does not depend on deadlines. They matter only to the client and to this node's runtime.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from copy import copy
from typing import TypeAlias

import anyio
import msgspec

from huffleraft.core.types import LogIndex, Ref, Term
from huffleraft.errors import (
    BadRequest,
    ChangePending,
    HuffleraftError,
    NoLeader,
    OutcomeUnknown,
    Overloaded,
    ReadTimedOut,
    TransferPending,
)
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.consistency import Staleness
from huffleraft.node.runtime.disk_space import DiskSpace
from huffleraft.node.runtime.requests.deadlines import Deadlines
from huffleraft.node.runtime.wakeup import Future, new_future
from huffleraft.node.settings import NodeSettings

Fence: TypeAlias = Callable[[], None]
"""A function that raises a HuffleraftError if a command may no longer enter the log."""


class Answer(msgspec.Struct, frozen=True, gc=False):
    """The result of a successful request.

    `payload` is the result of the command or query. For a command, `index` and `term` are the
    command's position in the log. For a query, they are the node's last applied index and current
    term at the time of the query.
    """

    payload: bytes
    index: LogIndex
    term: Term
    staleness: Staleness | None = None
    """How out of date the result may be. Only stale reads set this field."""


class Request(ABC):
    """A client request that is in flight.

    - ``payload``: the command, query or change, depending on ``kind``. It is cleared when the
      request finishes.
    - ``handed``: the request was passed to the core or to another node, so it may take effect.
    - ``may_forward``: if this node is not the leader, it may forward the request once.
    - ``fence``: is called just before the core gets a command, with no step in between.
    """

    __slots__ = ("deadline", "fence", "finished", "handed", "kind", "may_forward", "payload", "ref")

    def __init__(
        self, payload: bytes, kind: Kind, deadline: float, may_forward: bool = False
    ) -> None:
        self.payload = payload
        self.kind = kind
        self.deadline = deadline
        self.may_forward = may_forward
        self.handed = False
        self.finished = False
        self.ref: Ref = 0
        self.fence: Fence | None = None

    def finish(self, outcome: Answer | HuffleraftError) -> None:
        """Finish the request with *outcome*. Do nothing if it has already finished."""
        if not self.finished:
            self.finished = True
            self.payload = b""
            self.conclude(outcome)

    @abstractmethod
    def conclude(self, outcome: Answer | HuffleraftError) -> None:
        """Deliver *outcome* to the client.

        This method is called once, on the event loop. It must not block.
        """

    @abstractmethod
    def ready(self) -> None:
        """Signal that this read is confirmed, and may now be served from the state machine.

        Serving it at any later time is also safe.
        """


class LocalRequest(Request):
    """A request whose caller is waiting in a task of this process."""

    __slots__ = ("outcome",)

    def __init__(
        self, payload: bytes, kind: Kind, deadline: float, may_forward: bool = False
    ) -> None:
        Request.__init__(self, payload, kind, deadline, may_forward)
        self.outcome: Future[Answer | HuffleraftError | None] = new_future()
        """The request's result or error. For a read, None means that the query may now run."""

    def conclude(self, outcome: Answer | HuffleraftError) -> None:
        """Wake the waiting caller with *outcome*."""
        if not self.outcome.done():
            self.outcome.set_result(outcome)

    def ready(self) -> None:
        """Wake the caller, which runs the query in its own task so that reads run concurrently."""
        if not self.outcome.done():
            self.outcome.set_result(None)

    def release(self) -> None:
        """Drop the payload and the outcome, which the caller has taken or no longer wants.

        `Deadlines` and the queues may keep a finished request until its timeout.
        """
        self.payload = b""
        del self.outcome


class PendingRequests:
    """All of a node's requests that have not finished yet.

    While *space* reports a full disk, the errors that it causes name the disk.
    """

    def __init__(self, settings: NodeSettings, space: DiskSpace) -> None:
        self._settings = settings
        self._space = space
        self._open: dict[Ref, Request] = {}
        self._deadlines: Deadlines[Request] = Deadlines()
        self._last_ref: Ref = 0
        self._emptied: anyio.Event | None = None
        self.closed: HuffleraftError | None = None
        """The error with which new requests are rejected, or None while they are accepted."""

    def __len__(self) -> int:
        return len(self._open)

    @property
    def next_due(self) -> float:
        """The time at which `expire` must next be called."""
        return self._deadlines.next_due

    def admit(self, request: Request) -> bool:
        """Assign *request* a `ref` and track its deadline. Return whether it was admitted.

        If the node is shutting down or overloaded, the request is finished with an error instead.
        """
        if self.closed is not None:
            request.finish(copy(self.closed))
            return False
        if len(self._open) >= self._settings.requests_outstanding:
            request.finish(self._space.refusal() or overloaded(self._settings))
            return False
        self.track(request)
        return True

    def track(self, request: Request) -> None:
        """Admit *request* unconditionally."""
        self._last_ref += 1
        request.ref = self._last_ref
        self._open[request.ref] = request
        self._deadlines.add(request.deadline, request)

    def new_ref(self) -> Ref:
        """Return a `ref` for a request of the node itself, for which no client waits."""
        self._last_ref += 1
        return self._last_ref

    def close(self, refusal: HuffleraftError) -> None:
        """Make every new request fail with *refusal*. Those that are pending go on."""
        self.closed = refusal

    def require_open(self) -> None:
        """Raise a copy of the `closed` error, unless the node accepts requests.

        A copy is needed because an exception that is raised repeatedly accumulates tracebacks.
        """
        if self.closed is not None:
            raise copy(self.closed)

    def get(self, ref: Ref) -> Request | None:
        """Return the pending request with this *ref*, or None if it has already finished."""
        return self._open.get(ref)

    def finish(self, request: Request, outcome: Answer | HuffleraftError) -> None:
        """Finish *request* with *outcome*, and stop tracking it."""
        self._forget(request)
        if self._space.waiting and isinstance(outcome, HuffleraftError):
            outcome = self._space.explain(outcome)
        request.finish(outcome)

    def serve(self, request: Request) -> None:
        """Stop tracking the read *request*, and signal that its query may now run."""
        self._forget(request)
        request.finished = True
        request.ready()

    def withdraw(self, request: Request) -> None:
        """Stop tracking *request*, because its caller is no longer waiting.

        If the request has not been passed to the core yet, the core will never receive it.
        """
        self._forget(request)
        request.finished = True
        request.payload = b""

    def _forget(self, request: Request) -> None:
        self._open.pop(request.ref, None)
        if not self._open and self._emptied is not None:
            self._emptied.set()

    def expire(self, now: float) -> None:
        """Fail the requests whose deadlines have passed by *now*."""
        for request in self._deadlines.take_due(now):
            self.finish(request, given_up(request, self._settings, "the request timed out"))

    def abandon(self, why: str) -> None:
        """Fail all pending requests because the node is stopping.

        *why* is included in the error message.
        """
        for request in list(self._open.values()):
            self.finish(request, given_up(request, self._settings, why))

    async def wait_until_empty(self) -> None:
        """Wait until all pending requests have finished."""
        if self._open:
            self._emptied = anyio.Event()
            await self._emptied.wait()


# The errors with which requests fail. Most include a suggested retry delay.


def overloaded(settings: NodeSettings, wait: float = 0.0) -> Overloaded:
    """Build an Overloaded error. *wait* estimates the seconds until the node has spare capacity.

    The estimate grows to hours if nothing commits for some seconds, so the advice is capped.
    """
    return Overloaded(round(max(settings.heartbeat, min(wait, settings.request_timeout)) * 1000))


def no_leader(settings: NodeSettings, *, soon: bool = False) -> NoLeader:
    """Build the error for a request that arrives while no leader is known, as during an election.

    *soon* shortens the suggested retry delay. Use it when votes have already been cast, because the
    winner is then about to announce itself.
    """
    return NoLeader(round((settings.heartbeat if soon else settings.election_min) * 500))


def change_pending(settings: NodeSettings) -> ChangePending:
    """Build the error for a request that must wait until a membership change has finished."""
    return ChangePending(round(settings.heartbeat * 1000))


def transfer_pending(settings: NodeSettings) -> TransferPending:
    """Build the error for a request that arrives during a leadership transfer."""
    return TransferPending(round(settings.heartbeat * 500))


def given_up(request: Request, settings: NodeSettings, why: str) -> HuffleraftError:
    """Build the error for a request that timed out or was abandoned.

    - A read gets ReadTimedOut.
    - Any other request gets OutcomeUnknown if it was already passed to the core or to the leader.
    - The remaining requests get Overloaded, which means that they had no effect.
    """
    if request.kind.is_read:
        return ReadTimedOut()
    if request.handed:
        return OutcomeUnknown(why)
    return overloaded(settings)


def too_large(size: int, settings: NodeSettings) -> BadRequest:
    """Build the error for a command of *size* bytes that exceeds the size limit."""
    limit = settings.limits.command_bytes
    return BadRequest(f"the command has {size} bytes, but only {limit} are allowed; split it")
