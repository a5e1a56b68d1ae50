"""Gives a leadership transfer more time while only the leader's own disk is late.  §3.10

A leader answers its proposals before it sends TimeoutNow, and can answer only those that it has
stored. With a slow disk that takes longer than the transfer timer, just when another leader is
needed most. So `Driver` does not let the timer run during that wait. The rules see a long timeout.

The wait ends: the log does not grow during a transfer, and a leader whose disk has stalled steps
down. There is no such wait if the quorum needs this disk. A successor would be no faster, and might
not be elected at all, because this server's vote has to be stored in time.
"""

from __future__ import annotations

from huffleraft.core import Leader, Server


def transfer_awaits_own_disk(server: Server) -> bool:
    """Whether the target has the whole log, and the peers have committed it without *server*."""
    role = server.role
    if not isinstance(role, Leader) or role.transfer is None or not role.proposals:
        return False
    match = dict(role.progress)[role.transfer.to].match_index
    return match == server.commit_index == server.log.last_index
