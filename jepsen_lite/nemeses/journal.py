"""The fault journal, which records each fault and its undo steps before the fault is injected."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.machine.disks.values import FlippedBit, Losses
from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.faults import AtMessage, Fault, MemberChange, Terminate
from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.support.jsonl import Lines, read_lines

FILE: Final = "faults.jsonl"


class FaultEffect(msgspec.Struct, frozen=True, omit_defaults=True):
    """The measured effect of a fault. Fields that do not apply to its kind are None.

    - `bytes_held` and `bytes_delayed` count the traffic that the proxy held back or delayed.
    - `packets_dropped` counts the packets or messages that the network dropped.
    - `gone` maps each node that exited to its exit code.
    - `stood_still` lists the paused nodes that the kernel reported as stopped.
    - `new_leader` is the node that became leader, and `new_term` is its term. `after_ms` is the
      time from the start of the fault until the new leader was first seen. `old_term` is the
      highest term that had a leader before the fault.
    - `handed_to` is the new leader named in the response to a leadership transfer.
    - `behind` lists the nodes that needed a snapshot when they were reconnected.
    - `removed` and `joined` are the nodes that a membership change removed and added. `voters`
      lists the voters after the change, as reported by a majority of them.
    - `meanwhile` lists the kinds of partition that were active when the removal was requested.
    - `description` is the evidence for a custom fault, or the reason why a fault failed.
    - `failover` is whether another node led or accepted writes, for a fault that waited for that.
    - `served` is whether a write succeeded in the second half of a fault that left a quorum.
    - `kept_answering` lists the killed or paused nodes whose servers were evidently still running.
    - `off_ns` is when the power went off, which is after `begin_ns` if syncs were held first.
    - `losses` maps each node that lost power to what it had not synced and lost.
    - `disk_writes` maps each node that lost power to the number of its writes in the run so far.
    - `disk_calls` counts the calls that a troubled disk failed or delayed.
    - `flipped` is the bit that was flipped.
    - `clock_readings` maps each node whose clock jumped to 1 if its server was seen reading
      the changed clock, and otherwise to 0. The first reading ends the count.
    - `messages_lost` and `messages_late` count the single messages that the network hit.
    - `kept_down` lists the killed nodes that were not restarted when the fault ended.
    - `interrupted` lists the nodes that were waiting for a held sync when the power went off.
    - `unstarted` lists the targets that were still starting, on which the fault does not count.
    - `links_hit` lists the links on which single messages were lost or late.
    - `gap` is the reason why no server was seen to notice a clock jump.
    - `election_ns` is how long the fault waited for a new leader before its length began to count.
    - `only_reads` is true if only the workload's readers sent requests, provided that it has any.
    - `writes_missed` counts the writes that were acknowledged while a follower was cut off.
    """

    bytes_held: int | None = None
    bytes_delayed: int | None = None
    gone: dict[str, int] | None = None
    stood_still: tuple[str, ...] | None = None
    new_leader: str | None = None
    new_term: int | None = None
    old_term: int | None = None
    after_ms: int | None = None
    handed_to: str | None = None
    behind: tuple[str, ...] | None = None
    removed: str | None = None
    joined: str | None = None
    voters: tuple[str, ...] | None = None
    meanwhile: tuple[str, ...] | None = None
    packets_dropped: int | None = None
    description: str | None = None
    failover: bool | None = None
    served: bool | None = None
    kept_answering: tuple[str, ...] | None = None
    off_ns: int | None = None
    losses: dict[str, Losses] | None = None
    disk_writes: dict[str, int] | None = None
    disk_calls: int | None = None
    flipped: FlippedBit | None = None
    clock_readings: dict[str, int] | None = None
    messages_lost: int | None = None
    messages_late: int | None = None
    kept_down: tuple[str, ...] | None = None
    interrupted: tuple[str, ...] | None = None
    gap: Gap | None = None
    unstarted: tuple[str, ...] | None = None
    links_hit: tuple[Link, ...] | None = None
    election_ns: int | None = None
    only_reads: bool | None = None
    writes_missed: int | None = None


class FaultRecord(msgspec.Struct, frozen=True):
    """The journal's record of one fault. Times are in nanoseconds since the run started.

    - `begin_ns` is a time before the fault affected any node or link.
    - `end_ns` is a time after every node and link was restored.
    - `bit` is the measured effect. `did_bite` is true if that effect shows that the fault worked.
    - `fault` has everything needed to inject the fault again.
    - `leader` is the node that was leader when the fault started.

    Older journals lack `fault` and `leader`.
    """

    id: int
    kind: str
    track: str
    target: tuple[str, ...]
    nodes: tuple[str, ...]
    links: tuple[tuple[str, str], ...]
    begin_ns: int
    undo: str
    end_ns: int | None = None
    bit: FaultEffect = FaultEffect()
    did_bite: bool = False
    fault: Fault | Terminate | AtMessage | MemberChange | None = None
    leader: str | None = None

    def is_on(self, time_ns: int) -> bool:
        """Return whether the fault was active at *time_ns*."""
        return self.begin_ns <= time_ns and (self.end_ns is None or time_ns < self.end_ns)

    def cuts(self, link: Link) -> bool:
        """Return whether the fault cut *link*."""
        return (link.source, link.target) in self.links


class Journal(AbstractContextManager["Journal"]):
    """Writes the fault journal. As a context manager, it closes the file on exit.

    `active` holds the records of the current faults, and `closed` those of the finished ones.
    `members` maps the ID of each fault to the result of *get_members* when that fault began.
    """

    def __init__(self, path: Path, get_members: Callable[[], tuple[str, ...]] = tuple) -> None:
        self._get_members = get_members
        self.members: dict[int, tuple[str, ...]] = {}
        self._lines = Lines(path)
        self._active: dict[int, FaultRecord] = {}
        self.closed: list[FaultRecord] = []
        self._number = 0
        self.on_first_fault: Callable[[int], None] = lambda _: None
        """Called with the time at which the first fault begins."""

    @property
    def active(self) -> tuple[FaultRecord, ...]:
        """The records of the faults that are currently active."""
        return tuple(self._active.values())

    def next_id(self) -> int:
        """Allocate the ID of a new fault. IDs start at 1."""
        self._number += 1
        return self._number

    def begin(self, record: FaultRecord) -> None:
        """Record that a fault is about to be injected.

        The record, which says how to undo the fault, is in the file before this method returns.
        """
        self._lines.append(record)
        if not (self._active or self.closed):
            self.on_first_fault(record.begin_ns)
        self._active[record.id] = record
        self.members[record.id] = self._get_members()

    def end(self, record: FaultRecord) -> None:
        """Record that a fault has been undone."""
        self._lines.append(record)
        self._active.pop(record.id, None)
        self.closed.append(record)

    def __exit__(self, *exc: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the journal file."""
        self._lines.close()


def read_faults(path: Path) -> tuple[FaultRecord, ...]:
    """Return the final record of every fault in the journal at *path*, ordered by start time.

    If a line is malformed, raise a `ValueError` that identifies the line.
    """
    last = {record.id: record for record in read_lines(path, FaultRecord)}
    return tuple(sorted(last.values(), key=lambda record: record.begin_ns))
