"""Makes a leader whose state has diverged transfer its leadership.

Such a leader returns wrong results, and sends no snapshots, so followers that need one cannot catch
up. It may still win an election, because it can be the only voter with a complete log.
"""

from __future__ import annotations

import logging
from typing import Final

import anyio

from huffleraft.core import Leader, NodeId, Server
from huffleraft.errors import HuffleraftError
from huffleraft.node.runtime.context import Context
from huffleraft.node.runtime.findings import Findings
from huffleraft.node.runtime.requests.api import RequestApi

_log = logging.getLogger("huffleraft.node")

_PAUSE_PER_ATTEMPT: Final = 10
"""The pause after a failed transfer, as a multiple of the time for which it held up writes."""


def better_leaders(server: Server, findings: Findings) -> list[NodeId]:
    """Return the responsive voters that are less suspect than the leader *server*, best first."""
    if not isinstance(server.role, Leader):
        return []
    diverged, outvoted = findings.diverged, findings.outvoted

    def suspicion(node: NodeId) -> int:
        return (node in diverged) + (node in outvoted)

    ranked = sorted(
        (suspicion(peer), -progress.match_index, peer)
        for peer, progress in server.role.progress
        if progress.is_heard and peer in server.configuration.voters
    )
    return [peer for level, _, peer in ranked if level < suspicion(server.id)]


async def hand_over_while_diverged(context: Context, api: RequestApi) -> None:
    """Transfer leadership whenever this node leads and a better leader exists, until cancelled."""
    findings = context.findings
    while True:
        while not findings.suspects(context.server.id):
            await findings.changed()
        began = anyio.current_time()
        for successor in better_leaders(context.server, findings):
            try:
                await api.transfer_leadership(successor)
            except HuffleraftError as error:
                _log.debug("leadership was not transferred to %s: %s", successor, error)
            else:
                _log.warning("this node's state has diverged, so %s leads instead", successor)
                began = anyio.current_time()
                break
        seconds = anyio.current_time() - began
        await anyio.sleep(max(context.settings.heartbeat, _PAUSE_PER_ATTEMPT * seconds))
