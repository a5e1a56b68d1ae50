"""The fault journal, which records each fault and its undo steps before the fault is injected."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import AnyAction, Pause
from jepsen_lite.support.jsonl import Lines, read_lines

FILE: Final = "faults.jsonl"

CUTS_AND_PAUSES: Final = frozenset(
    {"isolate-one", "isolate-leader", "halves", "bridge", "one-way-in", "one-way-out"}
    | {"partition", "pause-one", "pause-leader"}
)
"""The faults that only cut nodes off or pause them. Others do so as a step in a timed series."""


class FaultRecord(msgspec.Struct, frozen=True):
    """The journal's record of one fault. Times are in nanoseconds since the run started.

    - `kind` names this step, and `part_of` the fault that it belongs to, if that has another name.
      For example, `churn` has a step `restart`.
    - `begin_ns` is a time before the fault affected any node or link.
    - `end_ns` is a time after every node and link was restored.
    - `bit` is the measured effect. `did_bite` is true if that effect shows that the fault worked.
    - `fault` has everything needed to inject the fault again.
    - `leader` is the node that was leader when the fault started.

    Older journals lack `fault`, `leader` and `part_of`.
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
    fault: AnyAction | None = None
    leader: str | None = None
    part_of: str | None = None

    @property
    def name(self) -> str:
        """The name of the fault under which this step is counted."""
        return self.part_of or self.kind

    @property
    def label(self) -> str:
        """What messages and reports call this step."""
        return step_label(self.kind, self.part_of)

    @property
    def is_silent(self) -> bool:
        """Whether it is a cut or a pause, which only a timeout reveals. A kill sends resets."""
        return bool(self.links) or isinstance(self.fault, Pause)

    def is_on(self, time_ns: int) -> bool:
        """Return whether the fault was active at *time_ns*."""
        return self.begin_ns <= time_ns and (self.end_ns is None or time_ns < self.end_ns)

    def cuts(self, link: Link) -> bool:
        """Return whether the fault cut *link*."""
        return (link.source, link.target) in self.links


def longest_holds(faults: Iterable[FaultRecord]) -> dict[str, float]:
    """Return the most seconds for which each kind of cut or pause was held with an effect."""
    held: dict[str, float] = {}
    for one in faults:
        if one.name in CUTS_AND_PAUSES and one.did_bite and one.end_ns:
            held[one.name] = max(held.get(one.name, 0), (one.end_ns - one.begin_ns) / 1e9)
    return held


def step_label(kind: str, part_of: str | None) -> str:
    """Return the name of a fault with that of its step, as in `churn (restart)`."""
    return kind if part_of is None else f"{part_of} ({kind})"


class Journal(AbstractContextManager["Journal"]):
    """Writes the fault journal. As a context manager, it closes the file on exit.

    `active` holds the records of the current faults, and `closed` those of the finished ones.
    `members` maps the ID of each fault to the result of *get_members* when that fault began.
    """

    def __init__(self, path: Path, get_members: Callable[[], tuple[str, ...]] = tuple) -> None:
        self._get_members = get_members
        self.members: dict[int, tuple[str, ...]] = {}
        self._lines = Lines(path, masked=True)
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

    def correct_last(self, effect: FaultEffect) -> None:
        """Replace the effect of the fault that ended last."""
        self.closed[-1] = msgspec.structs.replace(self.closed[-1], bit=effect)
        self._lines.append(self.closed[-1])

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
