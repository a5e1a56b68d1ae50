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
    Term,
    TransferRequested,
)
from huffleraft.core.membership import configuration_request
from huffleraft.runtime.context import Context
from huffleraft.runtime.requests.leadership import disconnected_peers


class Succession:
    """Starts such transfers through *handle*. The node that asked for the removal repeats it."""

    def __init__(
        self, context: Context, handle: Callable[[Event], object], new_ref: Callable[[], Ref]
    ) -> None:
        self._context = context
        self._handle = handle
        self._new_ref = new_ref
        self._tried: tuple[Term, NodeId] = 0, ""

    def prepare_for(self, change: ConfigurationRequested) -> None:
        """Start a transfer if the core would accept *change*, and it removes this leader.

        The core then rejects *change*, because a transfer is pending. The leader commits its own
        removal if the change is forced, if no voter that stays can take over, or if one has failed
        to do so in this term although it is still connected.
        """
        server, staying = self._context.server, dict(change.voters)
        term, target = self._tried
        has_failed = term == server.current_term and self._context.network.reaches(target)
        if server.id in staying or change.force or has_failed:
            return
        if configuration_request(server, change)[0].log.last_index == server.log.last_index:
            return
        leaving = (peer for peer in server.peers if peer not in staying)
        excluded = (*leaving, *disconnected_peers(self._context))
        self._handle(TransferRequested(self._new_ref(), None, excluded))
        role = self._context.server.role
        if isinstance(role, Leader) and role.transfer is not None:
            self._tried = server.current_term, role.transfer.to
