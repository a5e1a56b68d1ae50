"""Records each node's writes and timers, and checks that no node claims more than is durable.

The core's effects say what must be written, held back and timed, and the store reports what it has
done. This module compares the two.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from huffleraft.core import (
    CancelTimer,
    ClientRequested,
    Effect,
    Event,
    Leader,
    Log,
    LogIndex,
    Message,
    NodeId,
    Persist,
    Persisted,
    ResetTimer,
    Send,
    SendSnapshot,
    Server,
    SnapshotSent,
    Timer,
    TimerExpired,
)
from huffleraft.core.invariants import (
    History,
    Image,
    replay,
    require,
)
from huffleraft.node.codec.peer_messages import SnapshotOffer, SnapshotWanted, Standing
from huffleraft.node.ports import Recovered
from huffleraft.node.settings import NodeSettings
from tests.verification.node_simulator.attempts import Attempts
from tests.verification.observer.disks import Disk

LATE = 0.002
"""Seconds that a timer may be late. Code takes no simulated time, but a sleep takes 1 ms."""


@dataclass(slots=True)
class NodeRecord:
    """One node's actual disk contents, its pending writes and its timers."""

    disk: Image
    boot: int
    server: Server | None = None
    under_way: list[Persist] = field(default_factory=list)
    durable: int = 0
    held: list[tuple[Message, int]] = field(default_factory=list)
    """Messages that may not leave yet, and the write that each waits for."""
    timers: dict[Timer, float] = field(default_factory=dict)
    """When each running timer was started, by the node's clock."""
    orders: Counter[NodeId] = field(default_factory=Counter)
    """For each peer, the number of `SendSnapshot` effects that have no `SnapshotSent` yet."""
    may_campaign_late: bool = False
    """Whether the node has extended its running election timer while it had entries to apply."""
    awake_since: float = 0.0
    """When the node's last pause ended, by its clock."""


class Records:
    """The records of all nodes. *now* returns the time on a node's own clock.

    *history* is the observer's.
    """

    def __init__(
        self, settings: NodeSettings, now: Callable[[NodeId], float], history: History
    ) -> None:
        self.nodes: dict[NodeId, NodeRecord] = {}
        self.attempts = Attempts()
        self.steps = 0
        self.applied: Callable[[NodeId], LogIndex] = lambda _: 0
        """Returns the index of a node's state machine, or 0 if that is unknown."""
        self._settings = settings
        self._now = now
        self._history = history
        self.offers: dict[tuple[NodeId, int], SnapshotOffer] = {}
        """The offer of each stream, by its sender and number."""

    # Events of one node.

    def opened(self, found: Recovered) -> None:
        """Check that a disk which a node has opened holds all acknowledged writes, in order."""
        image = Image(found.vote, found.snapshot, Log(found.base, found.entries))
        before = self.nodes.get(found.node_id)
        if before is not None:
            images = Disk(before.disk, before.under_way).possible_images()
            require(image in images, "KeptInOrder", "{} holds {}", found.node_id, image)
            require(found.boot > before.boot, "BootRises", "{} {}", found.node_id, found.boot)
        self.nodes[found.node_id] = NodeRecord(image, found.boot)

    def begins(self, server: Server, effects: tuple[Effect, ...]) -> None:
        """Record that a node has started, with these initial *effects*."""
        self.nodes[server.id].server = server
        self._asked(server.id, effects)

    def observe(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        """Record and check one step of a node."""
        one = self.nodes[new.id]
        one.server = new
        if isinstance(event, Persisted):
            told = event.write
            require(told <= one.durable, "OnlyDurableIsTold", "{} {}", told, one.durable)
        if self._extend_transfer(one, old):
            expired = isinstance(event, TimerExpired) and event.timer is Timer.TRANSFER
            require(not expired, "SlowLeaderHandsOver", "{} gives up on its own disk", old.id)
        if isinstance(event, TimerExpired):
            self._expired(one, event.timer, old)
        else:
            self._require_none_due(one, old)
        if isinstance(event, ClientRequested):
            for entry in new.log.between(old.log.last_index + 1, new.log.last_index):
                self.attempts.appended(entry)
        if isinstance(event, SnapshotSent):
            one.orders[event.to] -= 1
            left = one.orders[event.to]
            require(left >= 0, "OneEndForEachOrder", "{} to {}: {}", new.id, event.to, left)
        _matches_never_fall(old, new)
        self._asked(new.id, effects)
        self.steps += 1

    def _asked(self, node: NodeId, effects: tuple[Effect, ...]) -> None:
        one, now = self.nodes[node], self._now(node)
        for effect in effects:
            match effect:
                case Persist():
                    one.under_way.append(effect)
                case Send(message=message, after=int(after)) if after > one.durable:
                    one.held.append((message, after))
                case SendSnapshot(to=to):
                    one.orders[to] += 1
                case ResetTimer(timer):
                    one.timers[timer] = now
                    if timer is Timer.ELECTION:
                        one.may_campaign_late = False
                case CancelTimer(timer):
                    one.timers.pop(timer, None)
                case _:
                    pass

    def written(self, node: NodeId, writes: Sequence[Persist]) -> None:
        """Record that the store of *node* has reported *writes* as durable."""
        one = self.nodes[node]
        first, one.under_way = one.under_way[: len(writes)], one.under_way[len(writes) :]
        require(list(writes) == first, "WrittenInOrder", "{}, not {}", writes, first)
        for write in writes:
            one.disk = replay(write, one.disk)
        one.durable = writes[-1].write

    def sent(self, node: NodeId, to: NodeId, message: object) -> None:
        """Check that *node* may send *message* now."""
        one = self.nodes[node]
        if isinstance(message, SnapshotOffer):
            self.offers[node, message.number] = message
        elif isinstance(message, SnapshotWanted):
            damaged = message.standing is Standing.DAMAGED
            require(not damaged, "NothingIsDamaged", "{} says {}", node, message)
            if message.standing is Standing.DONE and (to, message.number) in self.offers:
                self._is_installed(one, self.offers[to, message.number].install.snapshot.id.index)
        one.held = [(held, after) for held, after in one.held if after > one.durable]
        early = [after for held, after in one.held if held is message]
        require(not early, "SentWhenDurable", "{} says {} before write {}", node, message, early)

    def _is_installed(self, one: NodeRecord, index: LogIndex) -> None:
        """Check that a node whose log starts after a snapshot has that snapshot on its disk."""
        begins_there = one.server is not None and one.server.log.base.index >= index
        held = one.disk.log.last_index
        require(not begins_there or held >= index, "DoneWhenDurable", "{}, not {}", held, index)

    def times_committed(self, value: bytes) -> int:
        """Return the number of committed entries that contain *value*."""
        payloads = (entry.payload for entry, _ in self._history.committed)
        return sum(isinstance(one, bytes) and value in one for one in payloads)

    def postponed_campaign(self, server: Server) -> None:
        """Record that *server* has extended its election timer, which it may if it is behind."""
        restores = server.snapshot.last_included_index if server.snapshot else 0
        if self.applied(server.id) < max(server.last_applied, restores):
            self.nodes[server.id].may_campaign_late = True

    def woke(self, node: NodeId) -> None:
        """Record that *node* has resumed after a pause."""
        if node in self.nodes:
            self.nodes[node].awake_since = self._now(node)

    def ended(self, node: NodeId) -> None:
        """Record that *node* has stopped."""
        if node in self.nodes:
            self.nodes[node].server = None

    # Invariants.

    def may_use_lease(self, server: Server) -> bool:
        """Whether the lease of *server* still runs. It can expire unnoticed during a pause."""
        started = self.nodes[server.id].timers.get(Timer.LEASE, 0.0)
        return self._now(server.id) - started < self._settings.lease

    def look_at_timers(self, node: NodeId) -> None:
        """Check that *node* has the timers that its role needs, and that none is overdue."""
        one, now = self.nodes[node], self._now(node)
        if one.server is None:
            return
        self._extend_transfer(one, one.server)
        for timer, started in one.timers.items():
            _, most = self._bounds(timer, one.server)
            due = max(started + most, one.awake_since)
            require(now <= due + LATE, "TimersFire", "{} of {}", timer, node)
        needed = {Timer.HEARTBEAT, Timer.CHECK_QUORUM}
        if not isinstance(one.server.role, Leader):
            waits = Timer.STICKINESS if Timer.STICKINESS in one.timers else Timer.ELECTION
            needed = {waits} if one.server.configuration.has_vote(node) else set()
        missing = needed - set(one.timers)
        require(not missing, "RolesHaveTimers", "{} {} lacks {}", node, one.server.role, missing)

    def _extend_transfer(self, one: NodeRecord, server: Server) -> bool:
        """Restart the timer of a transfer for which nothing is missing but the leader's write."""
        role, last = server.role, server.log.last_index
        if not (isinstance(role, Leader) and role.transfer and not role.transfer.told):
            return False
        if min(server.commit_index, dict(role.progress)[role.transfer.to].match_index) < last:
            return False
        one.timers[Timer.TRANSFER] = self._now(server.id)
        return True

    def _require_none_due(self, one: NodeRecord, server: Server) -> None:
        """Check that a timer that is due fires before any other event does (rule O4)."""
        now = self._now(server.id)
        for timer, started in one.timers.items():
            _, most = self._bounds(timer, server)
            require(now <= started + most + 1e-6, "DueTimersFirst", "{} of {}", timer, server.id)

    def _expired(self, one: NodeRecord, timer: Timer, server: Server) -> None:
        started, now = one.timers.get(timer), self._now(server.id)
        require(started is not None, "OnlyRunningTimersFire", "{} of {}", timer, server.id)
        least, most = self._bounds(timer, server)
        assert started is not None
        del one.timers[timer]
        late = now - max(started + most, one.awake_since)
        require(late <= LATE, "TimersFire", "{} of {}, {:.3f} s late", timer, server.id, late)
        require(now - started >= least - 1e-6, "TimersLast", "{} {}", timer, now - started)

    def _bounds(self, timer: Timer, server: Server) -> tuple[float, float]:
        settings = self._settings
        if timer is Timer.HEARTBEAT:
            return settings.heartbeat, settings.heartbeat
        if timer is Timer.CHECK_QUORUM:
            return settings.check_quorum, settings.check_quorum
        if timer is Timer.TRANSFER:
            return settings.transfer, settings.transfer
        if timer is Timer.LEASE:
            return settings.lease, settings.lease
        alone = server.configuration.is_quorum({server.id})
        # Without leases, a lost connection to the leader shortens both timers.
        least = settings.election_min if settings.lease_reads else 2 * settings.heartbeat
        most = settings.stickiness if timer is Timer.STICKINESS else settings.election_max
        if timer is Timer.ELECTION and (one := self.nodes[server.id]).may_campaign_late:
            # The extension starts when the node notices the expiry, which a pause delays.
            most = max(most, one.awake_since - one.timers[timer]) + LATE + 2 * most
        return (0.0 if alone else least), most


def _matches_never_fall(old: Server, new: Server) -> None:
    """Check that a peer's match index never decreases under the same leader."""
    if (
        not isinstance(old.role, Leader)
        or not isinstance(new.role, Leader)
        or old.current_term != new.current_term
        or old.role.progress is new.role.progress
    ):
        return
    before = {peer: progress.match_index for peer, progress in old.role.progress}
    for peer, progress in new.role.progress:
        match = before.get(peer, 0)
        require(progress.match_index >= match, "MatchMonotone", "{} {}", peer, progress)
