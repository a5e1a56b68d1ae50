"""Find out whether a crash test could have failed."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from random import Random
from typing import Final

from jepsen_lite.crashes.checker import Checker
from jepsen_lite.crashes.control import untested_promises
from jepsen_lite.crashes.recording import Recording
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


def probe_check(recording: Recording, checker: Checker) -> list[Gap]:
    """Give the check damaged and outdated files, and return what it does not notice.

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

    def accepts(entries: Iterable[SnapshotEntry], acknowledged: bytes = output) -> bool:
        return checker.check_alone(entries, acknowledged).status == 0

    def damaged(damage: Callable[[SnapshotEntry], SnapshotEntry]) -> list[SnapshotEntry]:
        return [damage(one) if one.attributes.inode in changed else one for one in final]

    if changed and accepts(damaged(_emptied)) and accepts(damaged(_garbled)):
        return [_IGNORES_DATA]
    if not changed and accepts(initial.values()) and accepts(final[:1]):
        return [_IGNORES_NAMES]
    return list(untested_promises(recording, accepts))


def _emptied(entry: SnapshotEntry) -> SnapshotEntry:
    return entry._replace(attributes=entry.attributes._replace(size=0), content=Content())


def _garbled(entry: SnapshotEntry) -> SnapshotEntry:
    pages = dict.fromkeys([0, *entry.content.pages], Random(0).randbytes(PAGE))
    return entry._replace(content=Content(pages, entry.content.size))
