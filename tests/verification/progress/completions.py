"""Counts what a simulated cluster completes. An attempt that fails does not count."""

from collections import Counter

from huffleraft import core

ELECTIONS = "completed: elections"
WRITES = "completed: writes"
READS = "completed: reads"
COMPACTIONS = "completed: compactions"
SNAPSHOTS = "completed: snapshot transfers"
TRANSFERS = "completed: leadership transfers"
"""The target won the election that it was asked to start."""
RECOVERIES = "completed: recoveries from a disk"
"""A server restarted with its log, and then applied an entry that was not in it."""
CHANGES = "completed: membership changes"
OWN_REMOVALS = "completed: removals of the leader that commits them"
IMPORTS = "completed: imports"
"""A cluster started from existing state and committed a write. The simulator counts this itself."""

BASICS = (ELECTIONS, WRITES, READS, COMPACTIONS, SNAPSHOTS, RECOVERIES)
"""What every simulator of a cluster must complete."""


class Completions:
    """Adds what each step completes to *counts*."""

    def __init__(self, counts: Counter[str]) -> None:
        self._counts = counts
        self._boots: dict[str, int] = {}
        self._recovered_to: dict[str, int] = {}
        self._asked_to_lead: set[tuple[str, int]] = set()
        self._committed = 0

    def note(
        self,
        old: core.Server,
        event: core.Event,
        new: core.Server,
        effects: tuple[core.Effect, ...],
    ) -> None:
        """Count one step."""
        self._note_recovery(old, new)
        if isinstance(event, core.Received) and isinstance(event.message, core.TimeoutNow):
            if new.current_term > event.message.term >= old.current_term:
                self._asked_to_lead.add((new.id, new.current_term))
        elif isinstance(event, core.SnapshotTaken) and new.log.base != old.log.base:
            self._counts[COMPACTIONS] += 1
        if isinstance(new.role, core.Leader) and not isinstance(old.role, core.Leader):
            self._counts[ELECTIONS] += 1
            if (new.id, new.current_term) in self._asked_to_lead:
                self._counts[TRANSFERS] += 1
        if new.commit_index > self._committed:
            is_change = self._committed < new.membership.index <= new.commit_index
            if is_change and old.leader == old.id and new.id not in new.configuration.members:
                self._counts[OWN_REMOVALS] += 1
            self._note_commit(new)
        for effect in effects:
            if isinstance(effect, core.Restore):
                self._counts[SNAPSHOTS] += 1
            elif isinstance(effect, core.ReadReady):
                self._counts[READS] += 1

    def _note_recovery(self, old: core.Server, new: core.Server) -> None:
        if self._boots.setdefault(old.id, old.boot) != old.boot:
            self._boots[old.id], self._recovered_to[old.id] = old.boot, old.log.last_index
        if 1 < self._recovered_to.get(new.id, 0) < new.last_applied:  # entry 1 is the bootstrap
            del self._recovered_to[new.id]
            self._counts[RECOVERIES] += 1

    def _note_commit(self, server: core.Server) -> None:
        log = server.log
        for entry in log.between(max(self._committed + 1, log.first_index), server.commit_index):
            if isinstance(after := entry.payload, bytes):
                self._counts[WRITES] += 1
            elif isinstance(after, core.Configuration) and not after.is_joint:
                before = log.configuration_at(entry.index - 1, server.snapshot)
                differs = (before.voters, before.learners) != (after.voters, after.learners)
                if before.is_joint or (before.voters and differs):
                    self._counts[CHANGES] += 1
        self._committed = server.commit_index
