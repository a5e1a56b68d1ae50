"""Flipped bits, and their repair."""

from __future__ import annotations

from dataclasses import dataclass, replace
from random import Random

from jepsen_lite.machine.disks.model.content import PAGE, Content
from jepsen_lite.machine.disks.model.inodes import Directory, File, readable
from jepsen_lite.machine.disks.model.twins import Twins
from jepsen_lite.machine.disks.values import FlippedBit


@dataclass
class _Flip:
    offset: int
    bit: int
    damaged: int
    """The value of the byte after the flip."""
    rewritten: bool = False
    """Whether the byte was replaced in the cache. The stored one is damaged until writeback."""

    def is_in(self, content: Content) -> bool:
        return content.page(self.offset // PAGE)[self.offset % PAGE] == self.damaged

    def toggle(self, content: Content) -> None:
        page = bytearray(content.page(self.offset // PAGE))
        page[self.offset % PAGE] ^= 1 << self.bit
        content.put(self.offset // PAGE, bytes(page))


class Flips:
    """The bits of one disk that are flipped."""

    def __init__(self) -> None:
        self.files: dict[File, list[_Flip]] = {}

    def copy(self, twins: Twins) -> Flips:
        """Return the same flips for a copy of the disk."""
        twin = Flips()
        for file, flips in self.files.items():
            twin.files[twins.of(file)] = [replace(flip) for flip in flips]
        return twin

    def flip(self, root: Directory, random: Random) -> FlippedBit | None:
        """Flip a bit in a durable byte that is not zero, if there is one.

        Each file is as likely as any other, whatever its size. Most of the time, the files that
        the node has written come first, because it may never read the others.
        """
        paths = {inode: path for path, inode in root.walk() if isinstance(inode, File)}
        files = random.sample(list(paths), len(paths))
        if random.random() < 0.75:
            files.sort(key=lambda file: not file.written)
        for file in files:
            if (offset := self._choose_byte(file, random)) is not None:
                bit = random.randrange(8)
                flip = _Flip(offset, bit, file.stored.read(offset, 1)[0] ^ 1 << bit)
                file.earlier.clear()
                flip.toggle(file.stored)
                flip.toggle(file.cached)
                file.stored.share(file.cached, offset // PAGE)
                self.files.setdefault(file, []).append(flip)
                return FlippedBit(readable(paths[file]), offset, bit)
        return None

    def _choose_byte(self, file: File, random: Random) -> int | None:
        taken = {flip.offset for flip in self.files.get(file, ())}
        indexes = sorted(file.stored.pages.keys() & file.cached.pages.keys())
        for index in random.sample(indexes, len(indexes)):
            pairs = zip(file.stored.page(index), file.cached.page(index), strict=True)
            offsets = [
                offset
                for offset, (stored, cached) in enumerate(pairs, index * PAGE)
                if stored == cached != 0 and offset not in taken
            ]
            if offsets:
                return random.choice(offsets)
        return None

    def note_rewrite(self, file: File, start: int, end: int) -> None:
        """Note that the node replaced the bytes from *start* up to *end*."""
        for flip in self.files.get(file, ()):
            flip.rewritten |= start <= flip.offset < end

    def note_sync(self, file: File) -> None:
        """Forget the flips of *file* whose bytes are now durably replaced."""
        if file in self.files:
            self.files[file] = [
                flip
                for flip in self.files[file]
                if not flip.rewritten or flip.offset // PAGE in file.failed
            ]

    def note_crash(self, survivors: set[File]) -> None:
        """Keep the flips that a power loss has left in place or brought back."""
        self.files = {
            file: [
                _Flip(flip.offset, flip.bit, flip.damaged)
                for flip in flips
                if flip.offset < file.stored.size and flip.is_in(file.stored)
            ]
            for file, flips in self.files.items()
            if file in survivors
        }

    def repair(self, file: File) -> None:
        """Undo the flips of *file*, except in the bytes that the node has replaced."""
        file.earlier.clear()
        for flip in reversed(self.files.pop(file, ())):
            index = flip.offset // PAGE
            waiting = index in file.dirty or index in file.failed
            if not flip.rewritten and flip.offset < file.cached.size:
                flip.toggle(file.cached)
            if (waiting or not flip.rewritten) and flip.is_in(file.stored):
                flip.toggle(file.stored)
            file.stored.share(file.cached, index)
