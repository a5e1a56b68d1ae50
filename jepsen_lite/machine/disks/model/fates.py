"""What a power loss did to each recent call, and which of the calls are worth showing.

A write is judged by its bytes in the stored file, so this does not repeat the rules of the model.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby, islice, pairwise
from typing import Final, NamedTuple, TypeAlias

from msgspec.structs import replace

from jepsen_lite.machine.disks.model.changes import Change, NameChange
from jepsen_lite.machine.disks.model.content import PAGE, Content, pages_in
from jepsen_lite.machine.disks.model.extents import Extents
from jepsen_lite.machine.disks.model.inodes import MAX_SIZE, File, Inode
from jepsen_lite.machine.disks.values import Call, Fate
from jepsen_lite.support.values import counted

LAST_LINES: Final = 12
EARLIER_LINES: Final = 6
"""How many lost, torn or failed calls are shown from before the last lines."""

_SHORT_RUN: Final = 3
"""The most consecutive writes with one file and one fate that get a line each."""
_ONE_UNLESS_ZERO: Final = bytes([0] + [1] * 255)
_ONES: Final = int.from_bytes(bytes([1]) * PAGE, "little")


class Step(NamedTuple):
    """Any call but a successful write."""

    call: Call
    position: int | None = None
    """The position of its change in the journal."""
    inode: int = 0
    erased: range = range(0)
    """The bytes of *inode* that it cut off or zeroed. A truncation erases up to `MAX_SIZE`."""


Write: TypeAlias = tuple[int, int, str, int, int]
"""The call's number, the inode, the path, the start and the end. A plain tuple is fastest."""

Entry: TypeAlias = Step | Write


def describe_writes(writes: Sequence[Write], fate: Fate = "") -> Call:
    """Return one line for consecutive *writes* to a file, which are given newest first."""
    number, _, path, _, _ = writes[0]
    size = sum(end - start for *_, start, end in writes)
    low, high = min(each[3] for each in writes), max(each[4] for each in writes)
    is_contiguous = all(new[3] == old[4] for new, old in pairwise(writes))
    place = f"at {low}" if is_contiguous else f"within {low}-{high - 1}"
    detail = f"{counted(size, 'byte')} {place}"
    return Call(number, "write", path, detail, fate, len(writes))


class Fates:
    """The *entries* of a trail just before a power loss. *data* is what the newest writes wrote.

    If *entries* has a write, it must have all later changes to the data of that file.
    """

    def __init__(
        self,
        entries: Sequence[Entry],
        data: Mapping[int, bytes],
        inodes: Mapping[int, Inode],
        pending: Mapping[int, Change],
    ) -> None:
        self._entries, self._data, self._pending = entries, data, dict(pending)
        pinned = {one.number: one for change in pending.values() for one in change.inodes}
        written = {entry[1] for entry in entries if not isinstance(entry, Step)}
        found = (inodes.get(number) or pinned.get(number) for number in written)
        self._files = {one.number: _FileFates(one) for one in found if isinstance(one, File)}

    def calls(self, survivors: Mapping[int, Inode], undone: Iterable[Change]) -> tuple[Call, ...]:
        """Return the calls to show, given the inodes that are left and the changes that are not."""
        lost = {change.position: change for change in undone}
        named = {
            inode.number
            for change in lost.values()
            if isinstance(change, NameChange)
            for inode in change.subjects
        }
        for number, file in list(self._files.items()):
            if isinstance(survivor := survivors.get(number), File):
                file.after = _State(survivor.stored)
            elif not file.had_name and number not in named:
                del self._files[number]  # The program deleted it, so no write to it matters.
        kept = self._pending.keys() - lost.keys()
        for step in self._entries:
            if isinstance(step, Step) and step.inode in self._files and step.position in kept:
                self._files[step.inode].erase_old_data(step.erased)
        lines = _lines(self._judge(lost))
        shown = list(islice(lines, LAST_LINES))
        return tuple(reversed(shown + _earlier(lines, shown)))

    def _judge(self, lost: Mapping[int, Change]) -> Iterator[tuple[Entry, Fate]]:
        """Yield the entries whose fate is known, newest first."""
        for entry in reversed(self._entries):
            fate: Fate | None
            if isinstance(entry, Step):
                fate = entry.call.fate
                if entry.position in self._pending:
                    fate = "lost" if entry.position in lost else "kept"
                if entry.erased and (file := self._files.get(entry.inode)):
                    file.note_erasure(entry.erased, has_survived=fate != "lost")
            else:
                number, inode, _, start, end = entry
                file = self._files.get(inode)
                fate = file.judge(start, end, self._data.get(number)) if file else ""
            if fate is not None:
                yield entry, fate


def _lines(judged: Iterable[tuple[Entry, Fate]]) -> Iterator[Call]:
    """Yield a line for each call, but only one for a long run of writes."""

    def run_of(item: tuple[int, tuple[Entry, Fate]]) -> tuple[Fate, object]:
        index, (entry, fate) = item
        # The numbers fall as the index rises, so their sum changes only at a gap.
        return fate, entry if isinstance(entry, Step) else (entry[0] + index, entry[1])

    for (fate, subject), run in groupby(enumerate(judged), run_of):
        writes = [entry for _, (entry, _) in run if not isinstance(entry, Step)]
        if isinstance(subject, Step):
            yield replace(subject.call, fate=fate)
        elif len(writes) > _SHORT_RUN:
            yield describe_writes(writes, fate)
        else:
            yield from (describe_writes([write], fate) for write in writes)


def _earlier(lines: Iterable[Call], shown: Sequence[Call]) -> list[Call]:
    """Choose among the harmed *lines*, so that one busy file does not hide the others."""
    seen = {(call.name, call.path, call.fate) for call in shown}
    ranked = []
    for call in lines:
        if call.is_harmed:
            ranked.append(((call.name, call.path, call.fate) in seen, -call.number, call))
            seen.add((call.name, call.path, call.fate))
    chosen = [call for *_, call in sorted(ranked)[:EARLIER_LINES]]
    return sorted(chosen, key=lambda call: -call.number)


class _State:
    """Stored content. A set of a page's bytes is a number in which those bytes are 1."""

    def __init__(self, content: Content) -> None:
        self.content = content
        self._replaced: dict[int, int] = {}
        """For each page, the bytes that hold the data of a later write."""

    def missing(self, start: int, data: bytes, *, remember: bool) -> int:
        """Return the bytes that hold neither *data*, which is within a page, nor later data."""
        index, at = divmod(start, PAGE)
        found, wrong = self.content.page(index)[at : at + len(data)], 0
        if found != data:
            bits = int.from_bytes(found, "little") ^ int.from_bytes(data, "little")
            flags = bits.to_bytes(len(data), "little").translate(_ONE_UNLESS_ZERO)
            wrong = int.from_bytes(flags, "little") << 8 * at
        replaced = self._replaced.get(index, 0)
        if remember:
            self._replaced[index] = replaced | (_span(at, at + len(data)) ^ wrong)
        return wrong & ~replaced


def _span(start: int, end: int) -> int:
    """Return the set of a page's bytes from *start* up to *end*, which may lie outside it."""
    start, end = max(start, 0), min(end, PAGE)
    return _ONES >> 8 * (PAGE - end + start) << 8 * start if start < end else 0


class _FileFates:
    """Judges the writes to one file. Pass it the calls newest first."""

    def __init__(self, file: File) -> None:
        self.had_name = bool(file.links)
        self.after = _State(Content())
        self._before = _State(file.stored.copy())
        self._cached = file.cached.copy()
        self._current = Extents()
        """The cached bytes that no later call has changed."""
        self._current.add(0, file.cached.size)
        self._cut = MAX_SIZE
        self._holes: list[range] = []

    def erase_old_data(self, erased: range) -> None:
        """Apply an erasure that survived, so that a rewrite of the same data counts as new."""
        content = self._before.content
        if erased.stop == MAX_SIZE:
            content.resize(min(erased.start, content.size))
        else:
            content.zero(erased.start, erased.stop)

    def note_erasure(self, erased: range, *, has_survived: bool) -> None:
        """Note that the program itself discarded these bytes of earlier writes."""
        self._current.remove(erased.start, erased.stop)
        if has_survived and erased.stop == MAX_SIZE:
            self._cut = min(self._cut, erased.start)
        elif has_survived:
            self._holes.append(erased)

    def judge(self, start: int, end: int, data: bytes | None) -> Fate | None:
        """Return the fate of a write, or None if neither the trail nor the cache has its data."""
        if (end := min(end, self._cut)) <= start:
            return ""
        was_unsynced, is_harmed = end > self._before.content.size, end > self.after.content.size
        pages = [at * PAGE for at in range(start // PAGE, pages_in(end)) if self._has_changed(at)]
        if not (pages or was_unsynced):
            return ""
        is_recent, is_cached = data is not None, self._current.covers(start, end)
        self._current.remove(start, end)
        if data is None:
            if not is_cached:
                return None
            data = self._cached.read(start, end - start)
        has_arrived = False
        holes = [hole for hole in self._holes if hole.start < end and start < hole.stop]
        for page in pages:
            low = max(start, page)
            part = data[low - start : min(end, page + PAGE) - start]
            before = self._before.missing(low, part, remember=is_recent)
            after = self.after.missing(low, part, remember=is_recent)
            for hole in holes:
                outside = ~_span(hole.start - page, hole.stop - page)
                before, after = before & outside, after & outside
            was_unsynced |= bool(before)
            is_harmed |= bool(after)
            has_arrived |= bool(before & ~after)
        if not was_unsynced:
            return ""  # If the file is gone all the same, the call that named it was lost.
        return "kept" if not is_harmed else "torn" if has_arrived else "lost"

    def _has_changed(self, index: int) -> bool:
        """Return False if a page's latest data was durable and still is, as it mostly is."""
        page, before, after = self._cached.pages.get(index), self._before, self.after
        return not (page == before.content.page(index) == after.content.page(index))
