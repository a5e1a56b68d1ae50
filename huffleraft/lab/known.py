"""Track the state of one server, and check that its disk keeps its promises."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from huffleraft.lab.interface import Saved
from huffleraft.lab.logs import Log, Logs, is_saved, last_of, last_saved_index
from huffleraft.lab.rules import Broken, Rule

KEPT_ENTRIES_MAX: Final = 10
"""How many of the entries that its snapshot covers a server may keep in its saved log."""


@dataclass
class Known:
    """The known state of the server *node*. Its disk is checked only if it *may_crash*."""

    node: int
    may_crash: bool
    term: int = 0
    """The highest term in which it has sent a message."""
    first_term: int = 0
    """The term that it had promised when it started. No queue can hold an older message."""
    settled_term: int = 0
    """The highest term in which it has led, or has acknowledged a leader."""
    heard: int = 0
    """The highest term in a request or a response of replication. It may not have read that."""
    leads: int = 0
    """The term that it last acted as the leader of, since it started."""
    holds: Log = ()
    """The entries that it must have in memory."""
    shown: Log = ()
    """Its log when it last revealed it. This is only for the diagram."""
    offered: set[tuple[int, int]] = field(default_factory=set)
    """The index and term of every entry that has reached it."""
    promised_term: int = 0
    promised_vote: int | None = None
    promised: Log = ()
    """The entries that it must have on its disk."""
    saved: Saved = field(default_factory=Saved)
    applied: int = 0
    snapshot_given: int = 0
    """The index of the latest snapshot that its state machine has taken since it started."""
    leaders_heard: set[int] = field(default_factory=set)
    """The terms of the leaders whose requests reached it before it showed a higher term."""
    candidates_heard: set[tuple[int, int]] = field(default_factory=set)
    """The same for candidates, each with its term."""
    steps: int = 0
    last_led: int = 0
    """The last of its `steps` in which it acted as a leader."""
    late_steps: int = 0
    """In how many steps it did so although it had heard of a higher term."""
    request: object = None
    """The latest message that has reached it."""
    denial: str = ""
    """A sentence on entries that it had no reason to reject, which may explain a stall."""
    refusal: str = ""
    """The same for a vote."""
    has_truncated: bool = False
    """Whether it has ever replaced entries that conflicted with those of a leader."""

    @property
    def is_leading(self) -> bool:
        """Whether it has led a term, and has shown no sign of knowing a later one."""
        return self.leads >= max(self.term, self.heard, 1)

    @property
    def first_saved_index(self) -> int:
        """The index at which the log on its disk begins."""
        return self.saved.log[0].index if self.saved.log else last_saved_index(self.saved) + 1

    def crash(self) -> None:
        """Note that the server has lost its memory. It may forget whatever it has not promised."""
        self.term, self.heard, self.leads, self.applied = self.promised_term, 0, 0, 0
        self.first_term = self.promised_term
        self.holds, self.snapshot_given = self.promised, 0
        self.shown = self.shown[: last_saved_index(self.saved)]

    def is_past_election(self, term: int) -> bool:
        """Return whether `holds` may be newer than its messages in the election of *term*."""
        return term < self.term or term <= self.settled_term

    def surviving(self, log: Log, logs: Logs, since: int) -> Log:
        """Return the part of *log*, which a message has just revealed, that the server must keep.

        Messages may wait in queues, so the leaders from the term *since* on may overwrite some
        entries, or may have done so already.
        """
        for term in self.leaders_heard:
            if term >= since:
                log = logs.shared_with_leader(log, term)
        return log

    def promise(self, act: str, term: int, *, vote: int | None = None, log: Log = ()) -> None:
        """Note that after *act*, the server must never forget a term, a vote and a log."""
        if term > self.promised_term:
            self.promised_term, self.promised_vote = term, None
        if term == self.promised_term and vote is not None:
            self.promised_vote = vote
        self.promised = max(self.promised, log, key=len)
        if gap := self.not_saved():
            raise Broken(
                Rule.SAVE_FIRST,
                f"n{self.node} {act} while its disk {gap}, so a crash would make it forget.",
            )

    def not_saved(self) -> str:
        """Describe how the server's disk falls short of its promises, or return ""."""
        saved, term, vote = self.saved, self.promised_term, self.promised_vote
        if not self.may_crash:
            return ""
        if saved.current_term < term:
            return f"had current_term {saved.current_term} instead of {term}"
        if saved.current_term == term and vote not in {None, saved.voted_for}:
            return f"had voted_for {saved.voted_for} instead of {vote}"
        return "" if is_saved(self.promised, saved) else f"lacked entry {last_of(self.promised)}"

    def not_compacted(self) -> str:
        """Return a sentence if the disk does not reflect the latest snapshot, or else ""."""
        index = self.snapshot_given
        given = f"n{self.node} was given a snapshot up to index {index}, but its disk"
        if self.saved.snapshot.last_included_index < index:
            return f"{given} does not have that snapshot."
        if (kept := sum(0 < one.index <= index for one in self.saved.log)) > KEPT_ENTRIES_MAX:
            return (
                f"{given} still has {kept} entries that it covers, and {KEPT_ENTRIES_MAX} may stay."
            )
        return ""
