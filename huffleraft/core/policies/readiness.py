"""Keeps the lead away from a member whose state machine is still being restored.

Such a member votes and stores entries as usual, but as a leader it could answer no client. So:

- A leader does not transfer leadership to it, and it ignores TimeoutNow.
- It campaigns late, so that a member that is ready wins first. It must campaign in the end, because
  it may be the only one whose log can win.
- If it leads nevertheless, it hands over as soon as a peer is ready and has caught up.

Safety depends on none of this. The rules see a lost message, a long timeout and a transfer.
`Driver` holds this policy's state, and tells it the time and who is ready.
"""

from __future__ import annotations

from typing import Final

from huffleraft.core.events import TransferRequested
from huffleraft.core.state import Leader, Server
from huffleraft.core.transfer import transfer_request
from huffleraft.core.types import NodeId, Ref

HANDOVER_REF: Final[Ref] = 2**63 - 1
"""The ref of the transfers that the driver requests itself. The host gets no reply to them."""


class Readiness:
    """Which members could answer clients, as far as one server knows."""

    def __init__(self, election_min: float, election_max: float) -> None:
        self._election_min, self._election_max = election_min, election_max
        self.is_ready = True
        self.unready_peers: set[NodeId] = set()
        self._postponed_until: float | None = None
        self._last_handover: float | None = None
        self._tried: tuple[NodeId, ...] = ()

    def is_postponed(self, deadline: float) -> bool:
        """Whether `postpone_campaign` chose this *deadline* of the election timer."""
        return deadline == self._postponed_until

    def postpone_campaign(self, server: Server, deadline: float, now: float) -> float | None:
        """Return a later *deadline* for the election timer, or None to leave it as it is.

        An expired timer is extended once, so that the peers have two more attempts.
        """
        is_sole = server.configuration.electors == (server.id,)
        if deadline > now or self.is_postponed(deadline) or is_sole:
            return None
        self._postponed_until = now + 2 * self._election_max
        return self._postponed_until

    def restrict(self, request: TransferRequested) -> TransferRequested:
        """Return *request*, changed so that it cannot choose a peer that is not ready."""
        unready = tuple(sorted({*request.unready, *self.unready_peers}))
        return TransferRequested(request.ref, request.to, unready)

    def next_handover(self, server: Server, now: float) -> TransferRequested | None:
        """Return the transfer that *server*, which should not lead, can start now, if any.

        The peers take turns, because one of them may be unable to win. The pause between attempts
        lets membership changes through.
        """
        if not isinstance(server.role, Leader) or server.role.transfer:
            return None
        last = self._last_handover
        if last is not None and now < last + 2 * self._election_min:
            return None
        for skipped in (self._tried, ()):
            request = self.restrict(TransferRequested(HANDOVER_REF, None, skipped))
            role = transfer_request(server, request)[0].role
            if isinstance(role, Leader) and role.transfer:
                self._last_handover, self._tried = now, (*skipped, role.transfer.to)
                return TransferRequested(HANDOVER_REF, role.transfer.to)
        return None
