"""CheckQuorum: a leader that no quorum responds to steps down.  §6.2

Its clients then look for another leader, and so do the followers that can still hear it.
"""

from __future__ import annotations

from huffleraft.core.effects import ResetTimer
from huffleraft.core.in_force import drop_removed_peers
from huffleraft.core.progress import reset_activity
from huffleraft.core.roles import step_down
from huffleraft.core.state import Leader, Server, Transition
from huffleraft.core.types import Timer, replace


def check_quorum(server: Server) -> Transition:
    """Step down if no quorum has responded since the last check.

    §6.2. Spec: ``CheckQuorum``.
    """
    role = server.role
    if not isinstance(role, Leader):
        return server, ()
    active = {peer for peer, progress in role.progress if progress.recently_active}
    if not server.configuration.is_quorum({server.id, *active}):
        return step_down(server)
    return _start_interval(server, role), (ResetTimer(Timer.CHECK_QUORUM),)


def _start_interval(server: Server, role: Leader) -> Server:
    """Start the interval until the next check, in which each remaining peer must respond again."""
    server, role = drop_removed_peers(server, role)
    table = tuple((peer, reset_activity(progress)) for peer, progress in role.progress)
    return replace(server, role=replace(role, progress=table))
