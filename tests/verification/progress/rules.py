"""Two rules that every leader must keep, under any faults.

They are checked against the responses that a leader received and the log that it kept, and not
against its own record of its peers. Time is counted in the leader's quorum checks, so a pause or a
drifting clock changes nothing.
"""

from collections import defaultdict
from collections.abc import Hashable
from dataclasses import dataclass, field

from huffleraft import core
from huffleraft.core.invariants import require

RECENT_CHECKS = 12
"""A peer that stored something within this many checks is advancing. A leader waits for 16."""
STALLED_CHECKS = 17
"""A peer that has stored nothing for more checks than this has stalled."""
SILENT_CHECKS = 52
"""A peer is long silent after this many checks without a response. A leader waits up to 50."""
ALIVE_CHECKS = 18
"""For this many checks, a sign of life keeps a peer from being silent. A leader waits for 16."""
HUNG_CHECKS = 302
"""After this many checks without a response, signs of life do not count. A leader waits for 300."""
DOUBTED_CHECKS = 16
"""How long a leader doubts a retried snapshot, if its host does not report that it advances."""
DISK_CHECKS = 2
"""A disk that finished a write within this many checks is working. A leader waits for 3."""


@dataclass(slots=True)
class _Peer:
    heard_at: int
    advanced_at: int
    has_responded: bool = False
    """Whether it has responded to a message of Raft since the last check."""
    match: int = 0
    doubted_until: int = 0
    alive_until: int = 0
    offered: int = 0
    completed: int = 0
    """The indexes of the last snapshots whose transfers have started and succeeded."""
    needed_two: bool = False
    received: dict[Hashable, int] = field(default_factory=dict)
    """The most bytes that it has had of each snapshot."""


class Leadership:
    """What one leader has heard in one term."""

    def __init__(self) -> None:
        self._checks = self._wrote_at = 0
        self._peers = defaultdict[str, _Peer](lambda: _Peer(self._checks, self._checks))

    def note(self, server: core.Server, event: core.Event) -> None:
        """Record an event that the leader is about to handle."""
        if isinstance(event, core.Persisted) or not server.disk.outstanding:
            self._wrote_at = self._checks
        if isinstance(event, core.SnapshotSent) and event.ok:
            peer = self._peers[event.to]
            peer.heard_at, peer.completed = self._checks, peer.offered
        elif isinstance(event, core.Received) and event.message.term == server.current_term:
            message = event.message
            if isinstance(message, core.AppendEntriesResponse | core.InstallSnapshotResponse):
                peer = self._peers[message.source]
                peer.heard_at = self._checks
                peer.has_responded |= not _is_late(message, peer.match)
                if isinstance(message, core.InstallSnapshotResponse):
                    peer.completed = max(peer.completed, message.match)
                if message.match > peer.match:
                    peer.match, peer.advanced_at = message.match, self._checks

    def note_bytes(self, name: str, snapshot: Hashable, received: int) -> None:
        """Record a peer's report that it has *received* bytes of *snapshot*."""
        peer = self._peers[name]
        peer.heard_at = self._checks
        if received > peer.received.get(snapshot, 0):
            peer.received[snapshot], peer.advanced_at = received, self._checks

    def note_sign_of_life(self, name: str) -> None:
        """Record a peer's report that it is still storing a snapshot."""
        peer = self._peers[name]
        peer.alive_until = min(self._checks + ALIVE_CHECKS, peer.heard_at + HUNG_CHECKS)

    def has_needed_two_snapshots(self, name: str) -> bool:
        """Whether a peer was sent a later snapshot after it had received a whole one."""
        return self._peers[name].needed_two

    def note_snapshot(self, name: str, index: int) -> None:
        """Record that the leader starts to send a peer the snapshot up to *index*."""
        peer = self._peers[name]
        peer.needed_two |= 0 < peer.completed < index and peer.match <= peer.completed
        peer.offered = index

    def doubt(self, name: str) -> None:
        """Do not count a peer as advancing during the next `DOUBTED_CHECKS`."""
        self._peers[name].doubted_until = self._checks + DOUBTED_CHECKS

    def check_quorum(self, old: core.Server, new: core.Server) -> None:
        """Require that a leader whose quorum advances stays at this quorum check."""
        advancing = {old.id}
        for name in old.peers:
            peer = self._peers[name]
            if peer.match == old.log.last_index:
                peer.advanced_at = self._checks
            is_advancing = peer.doubted_until <= self._checks < peer.advanced_at + RECENT_CHECKS
            if peer.has_responded and is_advancing:
                advancing.add(name)
        if old.configuration.is_quorum(advancing) and self._checks - self._wrote_at < DISK_CHECKS:
            stays, message = isinstance(new.role, core.Leader), "{} gave way although {} advance"
            require(stays, "AdvancingLeaderStays", message, old.id, sorted(advancing))
        self._checks += 1
        for peer in self._peers.values():
            peer.has_responded = False

    def check_compaction(self, server: core.Server, index: int) -> None:
        """Require that a snapshot up to *index* has left no entry for a long-silent peer."""
        silent = self.silent_peers(server)
        needed = [peer.match for name, peer in self._peers.items() if name not in silent]
        excess = min([index - int(server.limits.trailing_entries), *needed]) - server.log.base.index
        message = "{} keeps {} entries that no responding peer needs; {} are silent"
        require(excess <= 0, "SilentPeerHoldsNothing", message, server.id, excess, sorted(silent))

    def silent_peers(self, server: core.Server) -> set[str]:
        """Return the present and former peers that have long been silent."""
        peers = {name: self._peers[name] for name in {*server.peers, *self._peers}}
        return {
            name
            for name, peer in peers.items()
            if self._checks > max(peer.heard_at + SILENT_CHECKS, peer.alive_until)
        }

    def needs_a_snapshot(self, server: core.Server) -> bool:
        """Whether the peers that respond are a quorum only with one that needs a snapshot."""
        heard = {name for name, peer in self._peers.items() if peer.has_responded}
        current = {name for name in heard if self._peers[name].match >= server.log.base.index}
        return _is_quorum(server, heard) and not _is_quorum(server, current)

    def awaits_an_advancing_snapshot(self, server: core.Server) -> bool:
        """Whether the quorum needs a snapshot, and that snapshot has not stalled."""
        since = self._checks - STALLED_CHECKS
        heard = {name: peer for name, peer in self._peers.items() if peer.heard_at >= since}
        current = {name for name, peer in heard.items() if peer.match >= server.log.base.index}
        receiving = {
            name for name, peer in heard.items() if peer.received and peer.advanced_at >= since
        }
        return not _is_quorum(server, current) and _is_quorum(server, current | receiving)

    def needs_a_stalled_peer(self, server: core.Server) -> bool:
        """Whether the peers that respond are a quorum only with one that stores nothing."""
        since = self._checks - DISK_CHECKS
        heard = {name for name, peer in self._peers.items() if peer.heard_at > since}
        storing = {name for name in heard if self._peers[name].advanced_at > since}
        return _is_quorum(server, heard) and not _is_quorum(server, storing)


def _is_late(response: core.Message, match: int) -> bool:
    """Whether a peer rejects an entry that it has acknowledged, or a request of an earlier term.

    The response is late, or the peer has lost entries. Neither shows that it can form a quorum.
    """
    if not isinstance(response, core.AppendEntriesResponse) or response.success:
        return False
    if response.conflict is None:
        return True
    return 0 < response.prev_log_id.index <= match or response.conflict.index < match


def _is_quorum(server: core.Server, peers: set[str]) -> bool:
    return server.configuration.is_quorum({server.id, *peers})
