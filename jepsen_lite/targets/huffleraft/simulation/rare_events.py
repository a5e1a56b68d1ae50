"""Count rare Raft events, to show that a long series of simulated runs really exercises them.

The descriptions below are also keys in the stored statistics of a run, so they must not change.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from huffleraft.core import (
    Candidate,
    Configuration,
    Effect,
    Event,
    Leader,
    NodeId,
    Persist,
    Received,
    Server,
    Term,
    Timer,
    TimerExpired,
)

SPLIT_VOTE: Final = "a split vote"
NO_QUORUM: Final = "a leader stepping down after losing its quorum"
TRUNCATION: Final = "a durable entry that a later leader replaces"
LATE_COMMIT: Final = "a leader committing an entry from an earlier term"
EXPIRED_TRANSFER: Final = "a transfer of leadership that expires"
LEFT_BY_ANOTHER: Final = "a change of leader during a joint configuration"
INTERRUPTED_INSTALL: Final = "a crash while a snapshot is installed"
INSTALL_OVER_LOG: Final = "a snapshot that replaces a longer log"
OWN_REMOVAL: Final = "a leader committing its own removal"
"""Not in `EXPECTED_HOURS`, because the stored runs of earlier releases did not count it."""

FORMER_WORDING: Final = {
    "an election that two took part in and nobody won": SPLIT_VOTE,
    "a leader stepping down since no quorum answers": NO_QUORUM,
    "an entry committed by a later leader than proposed it": LATE_COMMIT,
    "a joint configuration left by another leader than entered it": LEFT_BY_ANOTHER,
}
"""Maps the event names that earlier releases stored to the current names."""

EXPECTED_HOURS: Final = {
    SPLIT_VOTE: 1.0,
    NO_QUORUM: 0.1,
    TRUNCATION: 0.1,
    LATE_COMMIT: 0.1,
    EXPIRED_TRANSFER: 1.0,
    LEFT_BY_ANOTHER: 5.0,
    INTERRUPTED_INSTALL: 5.0,
    INSTALL_OVER_LOG: 5.0,
}
"""For each rare event, the hours of simulated time within which it should occur at least once.

If an event has not occurred by then, something is probably preventing it.
"""


def _commits_own_removal(old: Server, new: Server) -> bool:
    """Return whether a leader's step from *old* to *new* commits a configuration without it."""
    return (
        isinstance(old.role, Leader)
        and old.current_term == new.current_term
        and old.commit_index < new.membership.index <= new.commit_index
        and new.id not in new.configuration.members
    )


class RareEvents:
    """Counts the rare events of one run. Call `observe` for every step of every node's core."""

    def __init__(self) -> None:
        self._seen: Counter[str] = Counter()
        self._candidates: dict[Term, set[NodeId]] = {}
        self._elected: set[Term] = set()
        self._joint_by: NodeId | None = None
        """The leader that appended the most recent joint configuration."""

    @property
    def counts(self) -> dict[str, int]:
        """How many times each event has occurred. Events with a count of 0 are omitted."""
        split = sum(
            len(nodes) > 1 and term not in self._elected for term, nodes in self._candidates.items()
        )
        return {**self._seen, **({SPLIT_VOTE: split} if split else {})}

    def observe(self, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]) -> None:
        """Count the rare events in one step of a node, from state *old* to state *new*."""
        if isinstance(new.role, Candidate):
            self._candidates.setdefault(new.current_term, set()).add(new.id)
        elif isinstance(new.role, Leader):
            self._elected.add(new.current_term)
            first = old.commit_index + 1
            if new.commit_index >= first and new.log[first].term < new.current_term:
                self._seen[LATE_COMMIT] += 1
        if _commits_own_removal(old, new):
            self._seen[OWN_REMOVAL] += 1
        if isinstance(event, TimerExpired):
            self._seen.update(self._timer_events(old, event.timer, new))
        for effect in effects:
            if isinstance(effect, Persist):
                self._seen.update(self._write_events(old, event, new, effect))

    def record_interrupted_install(self) -> None:
        """Record that a node was killed while it was installing a snapshot."""
        self._seen[INTERRUPTED_INSTALL] += 1

    def _timer_events(self, old: Server, timer: Timer, new: Server) -> Iterator[str]:
        if not isinstance(old.role, Leader):
            return
        if timer is Timer.TRANSFER:
            yield EXPIRED_TRANSFER
        if timer is Timer.CHECK_QUORUM and not isinstance(new.role, Leader):
            yield NO_QUORUM

    def _write_events(
        self, old: Server, event: Event, new: Server, write: Persist
    ) -> Iterator[str]:
        if write.truncate_from is not None and write.truncate_from <= old.disk.last_index:
            yield TRUNCATION
        if (
            write.snapshot is not None
            and isinstance(event, Received)
            and old.log.last_index > write.snapshot.last_included_index
        ):
            yield INSTALL_OVER_LOG
        if not isinstance(new.role, Leader):
            return
        for entry in write.entries:
            if not isinstance(entry.payload, Configuration):
                continue
            if entry.payload.is_joint:
                self._joint_by = new.id
            elif old.configuration.is_joint and self._joint_by != new.id:
                yield LEFT_BY_ANOTHER
