"""Lets tasks wait until a leader is known, and transfers leadership to another node (§3.10).

Decision 10 in docs/decisions explains the design of leadership transfer.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import anyio

from huffleraft.core import Leader, NodeId, Reason, Ref, Server, TransferRequested
from huffleraft.errors import HuffleraftError, TransferRefused, TransferUndecided
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.pending import Answer, PendingRequests


class Leadership:
    """Lets tasks wait until the node knows who the leader is.

    *requests* supplies the error to raise if the node has stopped accepting requests.
    """

    def __init__(self, context: Context, requests: PendingRequests) -> None:
        self._context = context
        self._requests = requests
        self._changed: anyio.Event | None = None
        self._ended = False
        self._waiting_for_successor: anyio.CancelScope | None = None

    async def known(self) -> None:
        """Wait until a leader is known. Raise Stopping or Halted if the node shuts down first."""
        while self._context.server.leader is None:
            self._requests.require_open()
            await self._next_change()

    async def after(self, transferred: Answer, to: NodeId | None) -> Answer:
        """Wait for the result of a leadership transfer, and return the new leader's id and term.

        *transferred* is the response to the transfer request. The wait ends when this node knows a
        leader and has reached the term in that response.

        Raises TransferUndecided if this node stops before it learns the result. Also raises it if
        *to* is given and a different node was elected.
        """
        context = self._context
        while (leader := context.server.leader) is None or (
            context.server.current_term < transferred.term
        ):
            if self._ended:
                node = context.server.id
                raise TransferUndecided(f"{node} stopped before it learned of the new leader")
            await self._next_change()
        if to not in (None, leader):
            raise TransferUndecided(f"{to} was asked to take over, but {leader} was elected")
        return leader_answer(context.server, leader)

    def after_iteration(self) -> None:
        """Wake the waiting tasks if a leader is known. Called after each main loop iteration."""
        if self._changed is not None and self._context.server.leader is not None:
            self.wake()

    def wake(self) -> None:
        """Wake all waiting tasks so that they check their conditions again."""
        if self._changed is not None:
            self._changed.set()
            self._changed = None

    def end(self) -> None:
        """Record that the node has stopped, and wake the waiting tasks so that they fail."""
        self._ended = True
        self.wake()

    async def _next_change(self) -> None:
        if self._changed is None:
            self._changed = anyio.Event()
        await self._changed.wait()

    # A leader that is shutting down waits for a successor only while one can be elected. If the
    # whole cluster is stopping, or this node is the only voter, waiting would be pointless.

    @property
    def can_hand_over(self) -> bool:
        """Whether this node is the leader, and enough voters are connected to elect a successor."""
        return isinstance(self._context.server.role, Leader) and self.cluster_goes_on

    @property
    def cluster_goes_on(self) -> bool:
        """Whether this node still runs, and enough voters are connected to have another leader."""
        return not self._ended and self._others_are_a_quorum()

    def _others_are_a_quorum(self) -> bool:
        """Return whether this node and the voters connected to it form a quorum.

        Return False if no other voter is connected.
        """
        server = self._context.server
        others = {voter for voter in server.configuration.electors if voter != server.id}
        connected = {voter for voter in others if self._context.network.reaches(voter)}
        return bool(connected) and server.configuration.is_quorum({server.id, *connected})

    @contextmanager
    def while_handover_possible(self) -> Iterator[None]:
        """Run the ``with`` block, and cancel it if too few voters remain to elect a successor."""
        with anyio.CancelScope() as self._waiting_for_successor:
            yield

    def link_lost(self) -> None:
        """Stop waiting for a successor if a lost connection leaves too few voters to elect one."""
        if self._waiting_for_successor is not None and not self._others_are_a_quorum():
            self._waiting_for_successor.cancel()


# The request for a leadership transfer, and its possible responses.


def encode_target(to: NodeId | None) -> bytes:
    """Encode the target of a leadership transfer. None means the most suitable voter."""
    return (to or "").encode()


def _target(payload: bytes) -> NodeId | None:
    # A malformed id matches no voter, so the core rejects it like any other unknown target.
    return payload.decode(errors="replace") or None


def transfer_event(
    ref: Ref, payload: bytes, excluded: tuple[NodeId, ...] = ()
) -> TransferRequested:
    """Build the core's event for the leadership transfer that *payload* requests."""
    return TransferRequested(ref, _target(payload), excluded)


def leader_answer(server: Server, leader: NodeId) -> Answer:
    """Build a response that names *leader*, the node that leads now or is about to take over."""
    return Answer(leader.encode(), server.commit_index, server.current_term)


def transfer_refused(
    server: Server, payload: bytes, reason: Reason, late: tuple[NodeId, ...] = ()
) -> Answer | HuffleraftError:
    """Return the error for a transfer that the core rejected, after waiting for the *late* voters.

    If the target is the current leader, there is nothing to do, so return a successful response.
    """
    to = _target(payload)
    if to == server.id:
        return leader_answer(server, server.id)
    if server.id in late:
        others = " or ".join(voter for voter in late if voter != server.id)
        without = f"{others} is not responding or is behind" if others else "there are too few"
        return TransferRefused(
            f"the disk of {server.id} is too slow to store its latest writes in time, and the "
            f"other voters are not a quorum without it, because {without}; {server.id} is still "
            "the leader; repair that disk, or try again when the others are a quorum"
        )
    if reason is Reason.TARGET_BEHIND:
        who = " and ".join(late) or to or "every other voter"
        verb = "are" if len(late) > 1 else "is"
        return TransferRefused(
            f"{who} {verb} not responding or {verb} too far behind for a transfer; {server.id} is "
            "still the leader; try again when `GET /v1/status` there shows that `last_applied` is "
            "close to the leader's commit index"
        )
    if to is None:
        return TransferRefused(f"{server.id} is the only voter, so no other node can take over")
    return TransferRefused(
        f"{to} is not a voter in this cluster, so it cannot lead; see `GET /v1/members`"
    )


def transfer_undecided(server: Server, payload: bytes) -> HuffleraftError:
    """Return the error for a leadership transfer whose outcome the core does not know."""
    target = _target(payload) or "another node"
    return TransferUndecided(f"{target} was asked to lead, but {server.id} has not seen it win")
