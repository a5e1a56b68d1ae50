"""Work out the servers' logs from their messages alone.

A leader's log is the one that it had as a candidate, followed by entries of its own term. The last
entry of any log therefore determines all the others, and we only need to know the elections.
"""

from __future__ import annotations

from typing import Final, TypeAlias

from huffleraft.lab.interface import Saved

Log: TypeAlias = tuple[int, ...]
"""The term of each entry. The entry with the index 1 comes first."""

INDEX_MAX: Final = 100_000
"""No log in a test gets this long, so a higher index is a mistake."""


class Logs:
    """The logs that can exist, given the elections so far."""

    def __init__(self) -> None:
        self.leaders: dict[int, int] = {}
        self.at_election: dict[int, Log] = {}
        """For each term that has a leader, the log with which it was elected."""

    def of_leader(self, term: int, length: int) -> Log:
        """Return the first *length* entries that the leader of *term* has or will have."""
        first = self.at_election[term]
        return first[:length] + (term,) * (length - len(first))

    def ending_with(self, index: int, term: int) -> Log | None:
        """Return the log that ends with an entry, or None if no leader can have created that."""
        if (index, term) == (0, 0):
            return ()
        if term not in self.at_election or index <= len(self.at_election[term]):
            return None
        return self.of_leader(term, index)

    def shared_with_leader(self, log: Log, term: int) -> Log:
        """Return the part of *log* that does not conflict with the log of the leader of *term*."""
        if not log or log[-1] == term:
            return log
        return log[: shared_length(log, self.of_leader(term, len(log)))]


def shared_length(one: Log, other: Log) -> int:
    """Return the length of the longest prefix that two logs have in common."""
    length = min(len(one), len(other))
    if one[:length] == other[:length]:
        return length
    return next(at for at in range(length) if one[at] != other[at])


def starts_with(log: Log, prefix: Log) -> bool:
    """Return whether *log* has all the entries of *prefix*."""
    return log[: len(prefix)] == prefix


def last_of(log: Log) -> str:
    """Return the last entry of *log* as `index:term`."""
    return f"{len(log)}:{log[-1] if log else 0}"


def is_saved(log: Log, saved: Saved) -> bool:
    """Return whether *saved* has the last entry of *log*, or a snapshot that covers it."""
    if len(log) <= saved.snapshot.last_included_index:
        return True
    return any((one.index, one.term) == (len(log), log[-1]) for one in reversed(saved.log))


def last_saved_index(saved: Saved) -> int:
    """Return the index of the last entry in the log or the snapshot of *saved*."""
    return max([saved.snapshot.last_included_index, *(one.index for one in saved.log[-1:])])


def state_after(index: int) -> str:
    """Return the data of the simulated state machine after it has applied *index* entries."""
    return f"the state after entry {index}" if index else ""
