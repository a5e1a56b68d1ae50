"""The rules for what can survive a power loss. `outcomes` and `tearing` choose within them.

A *moment* is a position of the journal, and stands for all that was done before that position.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple

from jepsen_lite.machine.disks.model.changes import FileChange
from jepsen_lite.machine.disks.model.content import PAGE, SECTOR, pages_in, within
from jepsen_lite.machine.disks.model.inodes import NOW, File, Growth, Version

NEVER: Final = 0
"""The moment before every change."""


class Span(NamedTuple):
    """Sectors of a file that reached the disk as they were at *moment*."""

    start: int
    end: int
    moment: int = NOW


class FileOutcome(NamedTuple):
    """The size and the unsynced data that one file keeps."""

    inode: int
    size: int
    spans: tuple[Span, ...] = ()


class Outcome(NamedTuple):
    """What survives a power loss, as far as the model allows it."""

    changes: int = NEVER
    """The moment up to which the changes in the journal survive."""
    sizes: int = NEVER
    """The moment up to which the sizes from appends survive."""
    data: int = NEVER
    """The moment up to which written data survives."""
    files: tuple[FileOutcome, ...] = ()
    """The files to which `sizes` and `data` do not apply."""
    exception: int | None = None
    """The position of a change that has the opposite fate. Only the strict model allows one."""


class Unsynced:
    """The sizes and pages that *file* can keep, once the surviving changes have been stored.

    On ext4, the journal is durable up to the moment *reached*, and the file's changes in *undone*
    are not. The defaults impose no order, which gives the strict model.
    """

    def __init__(self, file: File, reached: int = NOW, undone: Iterable[FileChange] = ()) -> None:
        self.file = file
        self._freeing = [change for change in undone if change.freed]
        # A new size or block is recorded in the journal, so it cannot outlive an earlier change.
        growths = [each for each in file.growths if each.position < reached]
        self.appends = [each for each in growths if each.end > max(each.size, file.stored.size)]
        self.versions = {
            index: versions
            for index, versions in sorted(file.versions().items())
            if versions[0].position < reached
            or self.is_overwrite(index)
            or any(index in each.pages for each in growths if each.position > file.punched_at)
        }
        """The pages that can survive. Each does so independently, and in any of its versions."""

    def is_overwrite(self, index: int) -> bool:
        """Return whether the page is written in place. On ext4, only such a page can be torn."""
        return self.file.mapped.covers(index, index + 1)

    def size(self, moment: int = NOW) -> int:
        """Return the size after the appends up to *moment*."""
        ends = (each.end for each in self.appends if each.position < moment)
        return max(ends, default=self.file.stored.size)

    def cuts(self, append: Growth) -> list[range]:
        """Return the sizes that ext4 can leave in the middle of *append*.

        The kernel copies a write page by page, and raises the size after each step. A step into a
        page that holds data already can stop at any byte. Records whose size divides the page size
        are spared that, because a program may rely on their never crossing a page.
        """
        _, before, start, end = append
        before = max(before, self.file.stored.size)
        cuts = [range(pages_in(before + 1) * PAGE, end, PAGE)]
        aligned = PAGE % (end - start) == 0 and start % (end - start) == 0
        if start <= before and not aligned:
            cuts.append(range(before + 1, min(end, pages_in(before) * PAGE)))
        return [sizes for sizes in cuts if sizes]

    def page(self, index: int, moment: int = NOW) -> bytes:
        """Return what a page holds if it was last written back at *moment*."""
        # Data that was written after a lost truncation belongs to a block that the file never got.
        moment = min([moment, *(each.position for each in self._freeing if index in each.freed)])
        for version in reversed(self.versions.get(index, ())):
            if version.position < moment:
                return self._before_appends(version, moment)
        return self.file.stored.page(index)

    def changed_pages(self) -> list[int]:
        """Return the pages whose last version would make a difference."""
        stop, old = pages_in(self.size()), self.file.stored.page
        return [index for index in self.versions if index < stop and self.page(index) != old(index)]

    def changed_sectors(self, index: int) -> list[int]:
        """Return the offsets of the sectors that the last version of a page changes."""
        old, new = self.file.stored.page(index), self.page(index)
        starts = range(0, PAGE, SECTOR)
        return [
            index * PAGE + at for at in starts if old[at : at + SECTOR] != new[at : at + SECTOR]
        ]

    def store(self, size: int, spans: Iterable[Span]) -> None:
        """Make *size* and *spans* durable."""
        stored = self.file.stored
        size = max(stored.size, min(size, self.size()))
        for start, end, moment in spans:
            if start >= size or moment == NEVER:
                continue
            for index in within(self.versions, start // PAGE, pages_in(min(end, size))):
                old, new = stored.page(index), self.page(index, moment)
                low, high = max(start - index * PAGE, 0), min(end, size) - index * PAGE
                stored.put(index, old[:low] + new[low:high] + old[high:])
                if index in stored.pages:
                    self.file.mapped.add(index, index + 1)
        stored.size = size

    def _before_appends(self, version: Version, moment: int) -> bytes:
        """Return *version* without the bytes that were appended to it from *moment* on."""
        for each in self.file.growths if moment < version.until else ():
            if moment <= each.position < version.until and each.end > each.size:
                return version.page[: max(each.size - version.number * PAGE, 0)].ljust(PAGE, b"\0")
        return version.page
