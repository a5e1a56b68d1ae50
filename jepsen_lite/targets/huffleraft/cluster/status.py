"""The status samples that the harness collects from nodes, and the file that stores them.

A status is a consistent view of a node: its role, term, commit index and applied index all belong
to the same instant. That instant lies between the start and the end of the poll, and the sample
records both times.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Final

from jepsen_lite.support.jsonl import read_lines

STATUSES_FILE: Final = "statuses.jsonl"
HASH_EVERY: Final = 10
"""The number of status polls per state hash: 10 means that every tenth poll requests the hash.

Requesting the hash on every poll would be expensive, because the node has to scan its whole state.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration:
    """The cluster membership that a node reports. The field names are those of `/v1/status`."""

    voters: tuple[str, ...]
    old_voters: tuple[str, ...] = ()
    learners: tuple[str, ...] = ()

    @property
    def named(self) -> frozenset[str]:
        """All members: the voters, the old voters of a joint configuration, and the learners."""
        return frozenset((*self.voters, *self.old_voters, *self.learners))


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """The fields of `/v1/status` that the checks and the report use. Other fields are ignored."""

    id: str
    boot: int
    role: str
    term: int
    commit_index: int
    last_applied: int
    ready: bool
    leader: str | None = None
    hash: str | None = None
    hash_index: int | None = None
    first_index: int = 1
    last_index: int = 0
    """The log spans `first_index` to `last_index`. Earlier entries survive only in a snapshot."""
    configuration: Configuration | None = None
    """The configuration that this node is currently using."""
    installs: int = 0
    """How many snapshots the node has received and installed since it last started."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StatusSample:
    """The result of one poll of one node. A failed poll has an `error` and no `status`."""

    node: str
    begin_ns: int
    end_ns: int
    status: Status | None = None
    error: str | None = None


def read_statuses(run_folder: Path) -> tuple[StatusSample, ...]:
    """Return a run's status samples, in the order in which their polls completed.

    Raise `ValueError` on a malformed line.
    """
    return read_lines(run_folder / STATUSES_FILE, StatusSample)
