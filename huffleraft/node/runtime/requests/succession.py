"""Makes a leader transfer its leadership before it is removed. §3.10, §4.2.2

A leader that commits its own removal steps down without knowing the outcome of the later writes,
and leaves the cluster to an election. A successor can remove it like any other follower.
"""

from __future__ import annotations

from collections.abc import Callable

from huffleraft.core import (
    ConfigurationRequested,
    Event,
    Leader,
    NodeId,
    Ref,
    Server,
    Term,
    Transfer,
    TransferRequested,
)
from huffleraft.core.membership import configuration_request
from huffleraft.driver.slow_leader import transfer_awaits_own_disk
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.requests.leadership import encode_target
from huffleraft.node.runtime.requests.pending import Answer, PendingRequests
from huffleraft.node.runtime.requests.reads import Contact


class Succession:
    """Starts such transfers through *handle*. The node that asked for the removal repeats it.

    It also remembers the targets of all transfers that have failed in this term, and when each
    recent leader was deposed.
    """

    def __init__(
        self,
        context: Context,
        contact: Contact,
        handle: Callable[[Event], object],
        requests: PendingRequests,
    ) -> None:
        self._context = context
        self._contact = contact
        self._handle = handle
        self._requests = requests
        self._term: Term = 0
        self._transfer: Transfer | None = None
        self._slow_transfer: Ref | None = None
        self._last_failure: tuple[Ref, tuple[NodeId, ...]] | None = None
        self._failed_at: dict[NodeId, float] = {}
        self._leader: NodeId | None = None
        self._deposed_at: dict[NodeId, float] = {}

    def review(self) -> None:
        """Note whether the leader has changed, or a transfer has begun or failed."""
        server = self._context.server
        if server.leader != self._leader:
            self._deposed_at = self._just_deposed()
            if self._leader is not None:
                self._deposed_at[self._leader] = self._context.clock.now()
            self._leader = server.leader
        if self._transfer is not None and not isinstance(server.role, Leader):
            self._answer_for_slow_disk(self._transfer)
            self._transfer = None
        if server.current_term != self._term:
            self._term, self._transfer, self._failed_at = server.current_term, None, {}
        if isinstance(server.role, Leader):
            transfer = server.role.transfer
            if transfer is None and (failed := self._transfer) is not None:
                self._failed_at[failed.to] = self._context.clock.now()
                self._last_failure = failed.ref, _late_voters(server, server.role, failed.to)
            self._transfer = transfer
            if transfer is not None and transfer_awaits_own_disk(server):
                self._slow_transfer = transfer.ref

    def _answer_for_slow_disk(self, transfer: Transfer) -> None:
        """Make the caller wait for the next leader, if *transfer* has waited for this node's disk.

        The core's reply would queue behind entries that need that disk. And if this node has
        stepped down by itself, it would be a rejection. The caller would then ask the next leader,
        which might hand back to this node.
        """
        request = self._requests.get(transfer.ref)
        if request is None or transfer.ref != self._slow_transfer:
            return
        if transfer.told or request.payload == encode_target(None):
            index = self._context.server.commit_index
            self._requests.finish(request, Answer(transfer.to.encode(), index, self._term + 1))

    def waited_for(self, ref: Ref) -> tuple[NodeId, ...]:
        """Return the voters that made the transfer *ref* time out, or none if it never began."""
        self.review()
        failed, voters = self._last_failure or (None, ())
        return voters if failed == ref else ()

    def absent_peers(self) -> tuple[NodeId, ...]:
        """Return the peers that are known to be away. The core notices their silence only later.

        Such a peer has no connection. Or it has failed to take over, and has not responded since
        the middle of that attempt.
        """
        self.review()
        context = self._context
        silent = [
            peer
            for peer, failed in self._failed_at.items()
            if self._contact.responded(peer) < failed - context.settings.transfer / 2
        ]
        peers = context.server.peers
        return tuple(peer for peer in peers if peer in silent or not context.network.reaches(peer))

    def is_too_early(self, change: ConfigurationRequested) -> bool:
        """Return whether *change* removes a peer to which others may still be forwarding writes.

        A removal closes that peer's connections, which would leave the outcome of those writes
        unknown. A deposed leader has rejected them all after a heartbeat interval.
        """
        staying = dict((*change.voters, *change.learners))
        leaving = (one for one in self._context.server.configuration.members if one not in staying)
        return not (change.force or self._just_deposed().keys().isdisjoint(leaving))

    def _just_deposed(self) -> dict[NodeId, float]:
        since = self._context.clock.now() - self._context.settings.heartbeat
        return {peer: at for peer, at in self._deposed_at.items() if at > since}

    def prepare_for(self, change: ConfigurationRequested) -> None:
        """Start a transfer if the core would accept *change*, and it removes this leader.

        The core then rejects *change*, because a transfer is pending. The leader commits its own
        removal if the change is forced, or if each voter that stays is absent, is too far behind or
        has recently failed to take over.
        """
        context, server, staying = self._context, self._context.server, dict(change.voters)
        if server.id in staying or change.force:
            return
        if configuration_request(server, change)[0].log.last_index == server.log.last_index:
            return
        # A failure counts for twice as long as it takes to try every voter.
        recently = context.clock.now() - 2 * len(staying) * context.settings.transfer
        tried = (peer for peer, failed in self._failed_at.items() if failed > recently)
        leaving = (peer for peer in server.peers if peer not in staying)
        excluded = (*self.absent_peers(), *leaving, *tried)
        self._handle(TransferRequested(self._requests.new_ref(), None, excluded))


def _late_voters(server: Server, role: Leader, target: NodeId) -> tuple[NodeId, ...]:
    """Return the voters without the next entry to commit, unless *target* is to blame."""
    stored = {peer: progress.match_index for peer, progress in role.progress}
    stored[server.id] = server.disk.last_index
    if stored[target] <= server.commit_index:
        return (target,)
    return tuple(one for one in server.configuration.voters if stored[one] <= server.commit_index)
