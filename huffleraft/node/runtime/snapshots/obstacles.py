"""Records why a follower cannot catch up, for the leader's log and status."""

from __future__ import annotations

import logging
from typing import Final

from huffleraft.core.policies.retention import explain_outrun, outrun_peers, repeats_snapshots
from huffleraft.core.state import Leader, Progress, Replicate, Server
from huffleraft.core.types import LogIndex, NodeId
from huffleraft.node.codec.peer_messages import Standing
from huffleraft.node.runtime.context import Context

_log = logging.getLogger("huffleraft.node")

_FAILURES: Final = {
    Standing.NO_ROOM: "the snapshot does not fit on its disk; free some space there",
    Standing.DAMAGED: "the snapshot arrives damaged; check the disks of both nodes",
}

_WAITING: Final = "did not catch up with its last snapshot, and gets another after a pause"


class Obstacles:
    """The reasons why followers stay behind. Each is logged as a warning when it first appears."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._failed: dict[NodeId, str] = {}
        self._waiting: set[NodeId] = set()
        self._offered: dict[NodeId, LogIndex] = {}
        self._outrun: set[NodeId] = set()
        self._logged: dict[NodeId, str] = {}
        self._snapshot = context.server.snapshot

    def current(self) -> dict[NodeId, str]:
        """Return a sentence with the reason and the remedy for each such follower."""
        server = self._context.server
        found = {peer: why for peer, why in self._failed.items() if _is_behind(server, peer)}
        for peer in outrun_peers(server):
            if repeats_snapshots(server, peer):
                found.setdefault(peer, explain_outrun(server, peer))
            elif peer in self._outrun:
                option = "the option of `huffleraft serve` is --retained-mib"
                found.setdefault(peer, f"{explain_outrun(server, peer)} ({option})")
        for peer in self._waiting:
            if _is_behind(server, peer):
                found.setdefault(peer, f"{peer} {_WAITING}")
        return found

    def withheld(self, peer: NodeId) -> None:
        """Record that *peer* is sent no snapshot, because this node's state is suspect."""
        self._failed[peer] = (
            f"{peer} needs a snapshot, but gets none while the leader's state differs from that of "
            "other members"
        )
        self._log_new()

    def has_no_copy(self, peer: NodeId, lack: str | None, *, must_wait: bool) -> None:
        """Record that the copy for *peer* has failed with *lack*, or that it must wait for one."""
        if lack is not None:
            self._failed[peer] = f"{peer} needs a snapshot, but the leader cannot make one: {lack}"
        if must_wait:
            self._waiting.add(peer)
        self._log_new()

    def transfer_began(self, peer: NodeId, index: LogIndex) -> None:
        """Record that *peer* is being offered the snapshot up to *index*."""
        self._offered[peer] = index
        self._waiting.discard(peer)
        self._log_new()

    def transfer_ended(self, peer: NodeId, result: Standing | None) -> None:
        """Record the *result* that *peer* has reported for a snapshot."""
        if result is Standing.DONE:
            self._failed.pop(peer, None)
        elif result is not None and result in _FAILURES:
            self._failed[peer] = f"{peer} cannot catch up, because {_FAILURES[result]}"
        self._log_new()

    def after_iteration(self) -> None:
        """Log the followers whose entries a new snapshot has dropped from the log."""
        if self._context.server.snapshot is not self._snapshot:
            self._snapshot = self._context.server.snapshot
            self._note_outrun(self._context.server)
            self._log_new()

    def _note_outrun(self, server: Server) -> None:
        """Find the followers that can no longer continue after the snapshot they were offered.

        The core may list others too, because it does not know that a node can send a newer snapshot
        than the one that it asked for.
        """
        for peer, index in list(self._offered.items()):
            progress = _progress_of(server, peer)
            if progress is None or max(index, progress.match_index) < server.log.base.index:
                del self._offered[peer]
                self._outrun.add(peer)
        self._outrun.intersection_update(outrun_peers(server))

    def _log_new(self) -> None:
        before, self._logged = self._logged, self.current()
        self._failed = {peer: why for peer, why in self._failed.items() if peer in self._logged}
        self._waiting.intersection_update(self._logged)
        for peer, why in self._logged.items():
            if before.get(peer) != why:
                _log.warning("%s", why)


def _progress_of(server: Server, peer: NodeId) -> Progress | None:
    return dict(server.role.progress).get(peer) if isinstance(server.role, Leader) else None


def _is_behind(server: Server, peer: NodeId) -> bool:
    progress = _progress_of(server, peer)
    return progress is not None and not isinstance(progress.mode, Replicate)
