"""Forwarding of client requests from a follower to the leader. Both sides are in this module.

A follower sends the whole request to the leader in one frame, and gets the response in one frame. A
request is forwarded only once. If the recipient is not the leader, it returns an error, and the
sender may look for the leader again. The Raft core knows nothing about forwarding: to the leader's
core, a forwarded request is an ordinary client request.

A forwarded request carries its remaining timeout, and the leader applies the same timeout.

If the connection is lost, the outcome of a forwarded write is unknown, because the write may have
reached the leader. A read can simply be retried. Only reads that must run on the leader, such as
lease reads, are forwarded. An ordinary linearizable read is served by the node that received it,
after a confirmation from the leader (W15).

So that a planned stop loses no response, the stopping node sends its peers a *farewell*, which says
that it has answered all that it took, and takes nothing more. Each peer then forwards nothing more
to it, and confirms once every request that was still on its way has been rejected.
"""

from __future__ import annotations

import math
from collections.abc import Callable

import anyio

from huffleraft.core.types import NodeId, Term
from huffleraft.errors import HuffleraftError, OutcomeUnknown
from huffleraft.node.codec.fields import NUMBER_MAX
from huffleraft.node.codec.peer_messages import Forward, Forwarded
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.forwarded_outcomes import decode_outcome, encode_outcome
from huffleraft.node.runtime.requests.pending import (
    Answer,
    PendingRequests,
    Request,
    no_leader,
    overloaded,
)

_BOOT_BITS = 32
"""The width in bits of the counter that forms the low part of a request number.

The high part is the node's boot number, which grows with each restart. A late response to a request
from before a restart therefore cannot match a new request.
"""

_NO_REQUEST = 0
"""The number of a farewell and of its confirmation."""


class ForwardedRequest(Request):
    """A client request that another node has forwarded to this node."""

    __slots__ = ("_number", "_reply", "_serve")

    def __init__(
        self,
        forward: Forward,
        *,
        deadline: float,
        reply: Callable[[Forwarded], None],
        serve: Callable[[ForwardedRequest], None],
    ) -> None:
        super().__init__(forward.payload, forward.kind, deadline=deadline)
        self._number = forward.number
        self._reply = reply
        self._serve = serve

    def ready(self) -> None:
        """Serve the read through the *serve* callback, because no local task is waiting for it."""
        self._serve(self)

    def conclude(self, outcome: Answer | HuffleraftError) -> None:
        """Send *outcome* to the node that forwarded the request.

        The response is sent only once. If it is lost, the request times out on that node.
        """
        self._reply(encode_outcome(self._number, outcome))


class Forwarding:
    """Tracks the requests that this node has forwarded, and accepts those that peers forward."""

    def __init__(self, context: Context, requests: PendingRequests) -> None:
        self._context = context
        self._settings = context.settings
        self._requests = requests
        self._awaited: dict[int, tuple[NodeId, Request]] = {}
        self._leader: NodeId | None = None
        self._last_number = context.server.boot << _BOOT_BITS
        self._may_get_requests = False
        self._confirmations: dict[NodeId, anyio.Event] = {}  # of our own farewell
        self._last_terms: dict[NodeId, Term] = {}  # of the peers that have sent a farewell
        self._to_confirm: list[NodeId] = []

    def forward(self, request: Request, leader: NodeId) -> None:
        """Forward *request* to *leader*, or fail it immediately if it cannot be sent."""
        if len(self._awaited) >= self._settings.requests_outstanding:
            self._drop_finished()
            if len(self._awaited) >= self._settings.requests_outstanding:
                self._requests.finish(request, overloaded(self._settings))
                return
        self._last_number += 1
        left_ms = (request.deadline - self._context.clock.now()) * 1000
        timeout_ms = math.ceil(min(max(left_ms, 0), NUMBER_MAX))
        forward = Forward(self._last_number, request.kind, request.payload, timeout_ms)
        request.may_forward = False
        if self._has_stopped(leader) or not self._context.network.send(leader, forward):
            self._requests.finish(request, no_leader(self._settings))
            return
        request.handed = True
        self._awaited[forward.number] = leader, request

    def _has_stopped(self, peer: NodeId) -> bool:
        """Return whether *peer* has sent a farewell, and has not become the leader since."""
        server = self._context.server
        if (last_term := self._last_terms.get(peer)) is None:
            return False
        return server.leader != peer or server.current_term <= last_term

    def taken(
        self, source: NodeId, forward: Forward, serve: Callable[[ForwardedRequest], None]
    ) -> ForwardedRequest:
        """Convert a `Forward` message from *source* into a request whose outcome is sent back.

        The request expires when *source* stops waiting for it. If the request is a read, *serve* is
        called to run it.
        """

        def reply(answer: Forwarded) -> None:
            self._context.network.send(source, answer)

        now, seconds = self._context.clock.now(), self._settings.request_timeout
        self._may_get_requests = True
        if forward.timeout_ms is not None:
            seconds = forward.timeout_ms / 1000
        return ForwardedRequest(forward, deadline=now + seconds, reply=reply, serve=serve)

    def answered(self, source: NodeId, answer: Forwarded) -> None:
        """Complete the pending request that *answer* refers to, if it was forwarded to *source*."""
        if answer.number == _NO_REQUEST:
            self._hear_farewell(source, answer)
            return
        asked, request = self._awaited.get(answer.number, (None, None))
        if request is None or asked != source:
            return
        del self._awaited[answer.number]
        self._requests.finish(request, decode_outcome(answer, request, self._settings))

    def link_lost(self, peer: NodeId) -> None:
        """Fail all requests that were forwarded to *peer*, because the connection to it was lost.

        Either a request or its response may have been in transit.
        """
        self._stop_waiting_for(peer)
        lost = [number for number, (asked, _) in self._awaited.items() if asked == peer]
        for number in lost:
            _, request = self._awaited.pop(number)
            if not request.kind.is_read:
                self._requests.finish(
                    request, OutcomeUnknown(f"the connection to the leader, {peer}, was lost")
                )
            else:
                self._requests.finish(request, no_leader(self._settings))

    def follow(self, leader: NodeId | None) -> None:
        """Record the current *leader*, and fail the reads that were forwarded to any other node.

        The callers can then retry. Otherwise, these reads could wait until they time out, because a
        deposed leader keeps its connections open while its process is paused. For example, a
        client's lease could expire while the renewal request was stuck at the deposed leader.
        """
        if leader == self._leader:
            return
        self._leader = leader
        self._may_get_requests |= leader == self._context.server.id
        for number, (asked, request) in list(self._awaited.items()):
            if asked != leader and request.kind.is_read:
                del self._awaited[number]
                self._requests.finish(request, no_leader(self._settings))

    def _drop_finished(self) -> None:
        self._awaited = {
            number: (asked, request)
            for number, (asked, request) in self._awaited.items()
            if not request.finished
        }

    # A planned stop.

    async def say_farewell(self) -> None:
        """Wait until no connected peer expects a response from this node, or will ask for one.

        Call this once the node has answered all its requests, and rejects new ones. A peer that
        does not confirm is given as long as it would take to notice that its leader has gone.
        """
        if not self._may_get_requests:
            return
        server = self._context.server
        # After a restart, this node can lead only the terms after the one that it has stored.
        farewell = Forwarded(_NO_REQUEST, "halted", b"", 0, server.disk.vote.current_term)
        self._confirmations = {peer: anyio.Event() for peer in server.peers}
        for peer in server.peers:
            if not self._context.network.send(peer, farewell):
                self._stop_waiting_for(peer)
        with anyio.move_on_after(self._settings.election_min):
            for confirmation in self._confirmations.values():
                await confirmation.wait()

    def confirm_farewells(self) -> None:
        """Tell each stopping peer that it may go, once no request waits for it any more."""
        if not self._to_confirm:
            return
        needed = {asked for asked, request in self._awaited.values() if not request.finished}
        for peer in self._to_confirm:
            if peer not in needed:
                self._context.network.send(peer, Forwarded(_NO_REQUEST, "ok", b"", 0, 0))
        self._to_confirm = [peer for peer in self._to_confirm if peer in needed]

    def _hear_farewell(self, source: NodeId, message: Forwarded) -> None:
        if message.outcome == "ok":
            self._stop_waiting_for(source)
        else:
            self._last_terms[source] = max(message.term, self._last_terms.get(source, 0))
            self._to_confirm.append(source)

    def _stop_waiting_for(self, peer: NodeId) -> None:
        if peer in self._confirmations:
            self._confirmations[peer].set()
