"""The difference between what programs saw before a power loss and what they see after it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from jepsen_lite.machine.disks.model.changes import AttributeChange, Change, NameChange
from jepsen_lite.machine.disks.model.content import PAGE, SECTOR, ZEROS, Content
from jepsen_lite.machine.disks.model.inodes import Directory, File, Inode, readable
from jepsen_lite.machine.disks.values import FileLoss, Losses, NameLoss

MAX_LISTED: Final = 20
"""The most files, and the most names, that are listed."""
MAX_RANGES: Final = 8

_ONE_UNLESS_ZERO: Final = bytes([0] + [1] * 255)


class Before:
    """The state of a disk at the moment when its power goes off."""

    def __init__(self, root: Directory) -> None:
        self._files: dict[File, tuple[bytes, Content, Content]] = {}
        self._directories: dict[Directory, dict[bytes, Inode]] = {}
        self._paths: dict[Inode, bytes] = {}
        for path, inode in root.walk():
            self._paths.setdefault(inode, path or b".")
            if isinstance(inode, File) and inode not in self._files:
                self._files[inode] = path, inode.cached.copy(), inode.stored.copy()
            elif isinstance(inode, Directory):
                self._directories[inode] = dict(inode.cached)

    def losses(self, survivors: set[Inode], undone: Sequence[Change]) -> Losses:
        """Compare with the stored state of *survivors*. Files keep their earlier paths."""
        files = []
        for file, (path, seen, durable) in self._files.items():
            left = file.stored if file in survivors else Content()
            if seen.size != left.size or seen.pages != left.pages:
                loss = _file_loss(readable(path), seen, durable, left, file.ever_synced)
                was_durable = (seen.size, seen.pages) == (durable.size, durable.pages)
                files.append(replace(loss, only_name=was_durable and file not in survivors))
        files.sort(key=lambda loss: -loss.lost)
        names = self._name_losses(survivors, undone)
        reset = {one for each in undone if isinstance(each, AttributeChange) for one in each.inodes}
        paths = sorted(self._paths[inode] for inode in reset & survivors & self._paths.keys())
        names += (NameLoss("attributes", readable(path)) for path in paths)
        omitted = len(files[MAX_LISTED:]) + len(names[MAX_LISTED:])
        return Losses(tuple(files[:MAX_LISTED]), tuple(names[:MAX_LISTED]), omitted)

    def _name_losses(self, survivors: set[Inode], undone: Iterable[Change]) -> list[NameLoss]:
        """List each undone change once, except those that cancel out, as for a temporary file."""
        changes = [change for change in undone if isinstance(change, NameChange)]
        affected: set[Inode | None] = set()
        for change in changes:
            for directory, name, _ in change.bindings:
                seen = self._directories.get(directory, {}).get(name)
                left = directory.stored.get(name) if directory in survivors else None
                if seen is not left:
                    affected |= {seen, left}
        return list(dict.fromkeys(each.loss for each in changes if each.subjects & affected))


def _file_loss(path: str, seen: Content, durable: Content, left: Content, synced: bool) -> FileLoss:
    """Count the bytes. Growth by pages of zeros, as from `fallocate`, only changes the size."""
    common = min(seen.size, left.size)
    lost = kept = zeros = 0
    ranges: list[tuple[int, int]] = []
    for index in sorted(seen.pages.keys() | left.pages.keys() | durable.pages.keys()):
        start, page = index * PAGE, seen.page(index)
        gone = _differences(page, left.page(index), common - start)
        unsynced = _differences(page, durable.page(index), min(common, durable.size) - start)
        lost += gone.bit_count()
        nonzero = _differences(left.page(index), ZEROS, PAGE) if gone else -1
        zeros += (gone & ~nonzero).bit_count()
        # Zeros that the program wrote look the same whether or not their page arrived.
        has_arrived = bool(nonzero) and left.page(index) != durable.page(index)
        if has_arrived:
            kept += (unsynced & ~gone).bit_count()
        if gone and len(ranges) <= MAX_RANGES:
            for run in _runs(gone.to_bytes(PAGE, "little"), start):
                _extend(ranges, *run)
        if index not in seen.pages:
            continue
        grown = range(max(start, durable.size), min(start + PAGE, common))
        if has_arrived:
            kept += len(grown) - (gone >> 8 * (grown.start - start)).bit_count()
        if cut_off := range(max(start, common), min(start + PAGE, seen.size)):
            lost += len(cut_off)
            _extend(ranges, cut_off.start, cut_off.stop)
    first = tuple(ranges[:MAX_RANGES])
    return FileLoss(path, lost, first, kept, seen.size, left.size, synced, zeros=zeros)


def _differences(one: bytes, other: bytes, length: int) -> int:
    """Return a number whose nth byte is 1 if the pages differ there, for the first *length*."""
    if length <= 0 or one == other:
        return 0
    bits = int.from_bytes(one[:length], "little") ^ int.from_bytes(other[:length], "little")
    return int.from_bytes(bits.to_bytes(PAGE, "little").translate(_ONE_UNLESS_ZERO), "little")


def _runs(flags: bytes, offset: int) -> Iterator[tuple[int, int]]:
    for start in range(0, PAGE, SECTOR):
        if (first := flags.find(1, start, start + SECTOR)) >= 0:
            yield offset + first, offset + flags.rfind(1, start, start + SECTOR) + 1


def _extend(ranges: list[tuple[int, int]], start: int, end: int) -> None:
    """Add a run. A gap of less than a sector holds bytes that merely happen to be equal."""
    if ranges and start - ranges[-1][1] < SECTOR:
        start = ranges.pop()[0]
    ranges.append((start, end))
