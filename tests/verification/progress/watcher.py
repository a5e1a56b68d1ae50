"""Watches every step of a simulated cluster, to check the rules for leaders and to keep counts."""

from collections import Counter, defaultdict
from collections.abc import Callable

from huffleraft import core
from tests.verification.progress.completions import Completions
from tests.verification.progress.excuses import Excuse
from tests.verification.progress.rules import Leadership

NEEDED_SNAPSHOTS = "completed: quorum checks that needed the receiver of a snapshot"
SILENT_COMPACTIONS = "completed: compactions beside a long-silent peer"


class Watcher:
    """The observer's part for progress. *simulator* is "core", "hosts" or "nodes"."""

    def __init__(self, simulator: str) -> None:
        self._simulator = simulator
        self.counts = Counter[str]()
        self.leaderships = defaultdict[tuple[str, int], Leadership](Leadership)
        """The record of each leader, by its id and term."""
        self.on_snapshot_received: Callable[[str], None] = lambda _peer: None
        self._completions = Completions(self.counts)

    def excuse(self, excuse: Excuse) -> None:
        """Record that this run needed an exception to progress."""
        assert self._simulator in excuse.simulators, f"{excuse} is not for {self._simulator}"
        self.counts[excuse.count] = 1

    def stepped(
        self,
        old: core.Server,
        event: core.Event,
        new: core.Server,
        effects: tuple[core.Effect, ...],
    ) -> None:
        """Check and count one step. Raise InvariantViolation if a leader breaks a rule."""
        self._completions.note(old, event, new, effects)
        if not isinstance(old.role, core.Leader):
            if isinstance(event, core.Received) and new.snapshot is not old.snapshot:
                self.on_snapshot_received(new.id)
            return
        leadership = self.leaderships[old.id, old.current_term]
        leadership.note(old, event)
        for effect in effects:
            if isinstance(effect, core.SendSnapshot):
                leadership.note_snapshot(effect.to, effect.message.snapshot.id.index)
        if isinstance(event, core.TimerExpired) and event.timer is core.Timer.CHECK_QUORUM:
            if leadership.needs_a_snapshot(old):
                self.counts[NEEDED_SNAPSHOTS] += 1
            leadership.check_quorum(old, new)
        elif isinstance(event, core.SnapshotTaken) and new.snapshot != old.snapshot:
            if leadership.silent_peers(new).intersection(new.peers):
                self.counts[SILENT_COMPACTIONS] += 1
            leadership.check_compaction(new, event.index)
