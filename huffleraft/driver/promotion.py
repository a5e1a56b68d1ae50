"""Which learners lack too many bytes to become voters. §4.2.1

The core counts only entries, so it would promote a learner that lacks a few large values. A quorum
that needs that learner could then commit nothing until they have arrived.
"""

from __future__ import annotations

from typing import Final

from huffleraft.core import Leader, NodeId, Server

_BACKLOG_BYTES_MAX: Final = 64 << 10
"""How much older data a learner may still lack when it becomes a voter."""


def learners_behind(server: Server) -> set[NodeId]:
    """Return the learners that are still receiving much of what came before this configuration.

    Only a leader knows of any.
    """
    if not isinstance(server.role, Leader):
        return set()
    log, index = server.log, server.membership.index
    return {
        peer
        for peer, progress in server.role.progress
        if peer in server.configuration.learners and progress.match_index < index
        if progress.match_index < log.base.index
        or log.bytes_between(progress.match_index + 1, index) > _BACKLOG_BYTES_MAX
    }
