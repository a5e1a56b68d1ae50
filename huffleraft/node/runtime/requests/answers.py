"""Translates the core's replies into the results and exceptions that clients receive."""

from __future__ import annotations

from collections.abc import Callable
from typing import assert_never

from huffleraft.core import (
    Committed,
    HandedOver,
    NodeId,
    ReadReady,
    Reason,
    Ref,
    Rejected,
    Reply,
    Unknown,
)
from huffleraft.errors import Halted, HuffleraftError, NotLeader, OutcomeUnknown
from huffleraft.node.codec.peer_messages import Kind
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.batches import Batches
from huffleraft.node.runtime.requests.forwarding import Forwarding
from huffleraft.node.runtime.requests.leadership import (
    leader_answer,
    transfer_refused,
    transfer_undecided,
)
from huffleraft.node.runtime.requests.member_changes import MemberChanges
from huffleraft.node.runtime.requests.pending import (
    Answer,
    PendingRequests,
    Request,
    change_pending,
    no_leader,
    overloaded,
    too_large,
    transfer_pending,
)


class Answers:
    """Completes each request according to the core's reply, or forwards it to the leader.

    *member_changes* supplies the results and error messages for membership changes.
    *waited_for* returns the voters that made a transfer time out.
    """

    def __init__(
        self,
        context: Context,
        requests: PendingRequests,
        forwarding: Forwarding,
        member_changes: MemberChanges,
        waited_for: Callable[[Ref], tuple[NodeId, ...]],
        batches: Batches,
    ) -> None:
        self._context = context
        self._settings = context.settings
        self._requests = requests
        self._forwarding = forwarding
        self._member_changes = member_changes
        self._waited_for = waited_for
        self._batches = batches

    def give(self, reply: Reply | ReadReady, result: bytes) -> None:
        """Complete the request that *reply* refers to.

        If the request was a command and was committed, *result* is the result of applying it.
        """
        request = self._requests.get(reply.ref)
        if request is None:  # it has timed out or been cancelled, or it is the node's own
            self._context.wakeup.set()  # in the last case, other requests may be waiting for it
            if isinstance(reply, Reply):
                for caller, own_result in self._batches.callers_of(reply.ref):
                    self.give(Reply(caller.ref, reply.outcome), own_result)
            return
        if isinstance(reply, ReadReady):
            self._requests.serve(request)
            return
        match reply.outcome:
            case Committed() as at:
                if request.kind is Kind.CHANGE:
                    result = self._member_changes.encode_roles(request.payload)
                self._requests.finish(request, Answer(result, at.index, at.term))
            case Rejected(Reason.VOTER_BEHIND):
                self._requests.finish(request, self._not_promoted(request))
            case Rejected(Reason.TARGET_BEHIND | Reason.TARGET_INVALID as reason):
                server, late = self._context.server, self._waited_for(reply.ref)
                self._requests.finish(
                    request, transfer_refused(server, request.payload, reason, late)
                )
            case Rejected(Reason.NOT_LEADER) if request.kind is Kind.READ:
                # Any node can serve a linearizable read, so do not forward it. Fail it with
                # NoLeader, so that the caller can retry on this node.
                self._requests.finish(request, self._no_leader())
            case Rejected(Reason.NOT_LEADER, str(leader)) if request.may_forward:
                self._forwarding.forward(request, leader)
            case Rejected() as rejected:
                self._requests.finish(request, self._refusal(rejected, request))
            case Unknown() if request.kind is Kind.TRANSFER:
                self._requests.finish(
                    request, transfer_undecided(self._context.server, request.payload)
                )
            case Unknown():
                why = "the leader stepped down before the request was committed"
                self._requests.finish(request, OutcomeUnknown(why))
            case HandedOver(to):
                self._requests.finish(request, leader_answer(self._context.server, to))
            case _:
                assert_never(reply.outcome)

    def _not_promoted(self, request: Request) -> Answer:
        """Build the response for a learner that is too far behind to be promoted.

        The response reports the unchanged member roles from the current configuration.
        """
        server = self._context.server
        standing = self._member_changes.encode_roles(request.payload)
        return Answer(standing, server.membership.index, server.current_term)

    def _no_leader(self) -> HuffleraftError:
        voted = self._context.server.vote.voted_for is not None
        return no_leader(self._settings, soon=voted)

    def _refusal(self, rejected: Rejected, request: Request) -> HuffleraftError:
        match rejected.reason:
            case Reason.NOT_LEADER:
                if rejected.leader is None:
                    return self._no_leader()
                configuration = self._context.server.configuration
                return NotLeader(rejected.leader, configuration.address_of(rejected.leader))
            case Reason.OVERLOADED:
                return overloaded(self._settings)
            case Reason.TOO_LARGE:
                return too_large(len(request.payload), self._settings)
            case Reason.HALTED:
                return Halted()
            case Reason.NOT_READY | Reason.CHANGE_PENDING:
                return change_pending(self._settings)
            case Reason.QUORUM_AT_RISK:
                return self._member_changes.risk(request.payload)
            case Reason.TRANSFER_PENDING:
                return transfer_pending(self._settings)
            case (
                Reason.CONFIGURATION_INVALID
                | Reason.VOTER_BEHIND
                | Reason.TARGET_INVALID
                | Reason.TARGET_BEHIND
            ):
                raise AssertionError(f"unexpected rejection by the core: {rejected.reason.value}")
            case _:
                assert_never(rejected.reason)
