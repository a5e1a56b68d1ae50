"""Find out whether a crash test could have failed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random
from typing import Final

from jepsen_lite.crashes.checker import Checker
from jepsen_lite.crashes.recording import CHANGES, PRINT, SYNCS, Recording, lines_of
from jepsen_lite.machine.disks.model import PAGE, SnapshotEntry
from jepsen_lite.machine.disks.model.content import Content
from jepsen_lite.outcome.gaps import Gap, GapCode

_COMPARE: Final = "make it compare the files with the acknowledgements"
_IGNORES_DATA: Final = Gap(
    GapCode.INSENSITIVE,
    "--check",
    "the check accepts the final state with the changed files emptied, and also with them garbled",
    _COMPARE,
)
_IGNORES_NAMES: Final = Gap(
    GapCode.INSENSITIVE,
    "--check",
    "the check accepts an emptied directory, with all acknowledgements",
    _COMPARE,
)
_IGNORES_OUTPUT: Final = Gap(
    GapCode.WEAK_PROMISES,
    "lost updates",
    "the check accepts the files from before the run, with all acknowledgements",
    _COMPARE,
)
_LATE_OUTPUT: Final = Gap(
    GapCode.WEAK_PROMISES,
    "durability before the exit",
    "all output arrived only at the exit, so durability was barely tested",
    "flush each line, as `python -u` and `stdbuf -oL` do",
)
# A program may promise only atomicity, or only that its work is safe once it is done.
_NO_OUTPUT: Final = Gap(
    GapCode.NOT_APPLICABLE,
    "durability",
    "the run printed nothing, so it promised nothing",
    "print a line once the work is safe",
)
_ONE_LINE: Final = Gap(
    GapCode.NOT_APPLICABLE,
    "durability before the exit",
    "the one line of output arrived only at the exit",
)


def probe_check(recording: Recording, checker: Checker) -> list[Gap]:
    """Give the check damaged files, and return what it does not notice.

    Only the files that the run has changed are damaged. The others may include the check itself.
    """
    output, final = recording.output(), list(recording.final_disk().walk())
    initial = {entry.path: entry for entry in recording.start.walk()}
    changed = {
        entry.attributes.inode
        for entry in final
        if entry.content.size
        if (old := initial.get(entry.path)) is None
        or (old.content.size, old.content.pages) != (entry.content.size, entry.content.pages)
    }

    def accepts(entries: list[SnapshotEntry]) -> bool:
        return checker.check_alone(entries, output).status == 0

    def damaged(damage: Callable[[SnapshotEntry], SnapshotEntry]) -> list[SnapshotEntry]:
        return [damage(one) if one.attributes.inode in changed else one for one in final]

    if changed and accepts(damaged(_emptied)) and accepts(damaged(_garbled)):
        return [_IGNORES_DATA]
    notices_no_work = not accepts(list(initial.values()))
    if not changed and not notices_no_work and accepts(final[:1]):
        return [_IGNORES_NAMES]
    return [] if notices_no_work else [_IGNORES_OUTPUT if output else _NO_OUTPUT]


def late_output(recording: Recording) -> Iterator[Gap]:
    """Yield a gap if all output came after the last change and sync."""
    names = [one.name for one in recording.events if one.name in CHANGES | SYNCS | {PRINT}]
    if PRINT not in names or set(names[names.index(PRINT) :]) != {PRINT}:
        return
    yield _LATE_OUTPUT if len(lines_of(recording.output())) > 1 else _ONE_LINE


def _emptied(entry: SnapshotEntry) -> SnapshotEntry:
    return entry._replace(attributes=entry.attributes._replace(size=0), content=Content())


def _garbled(entry: SnapshotEntry) -> SnapshotEntry:
    pages = dict.fromkeys([0, *entry.content.pages], Random(0).randbytes(PAGE))
    return entry._replace(content=Content(pages, entry.content.size))
