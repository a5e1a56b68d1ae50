"""The random choice of what survives a power loss.

The odds are not those of a real disk. They favour the outcomes that expose bugs.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import Final

from jepsen_lite.machine.disks.model.changes import Resize
from jepsen_lite.machine.disks.model.content import PAGE, SECTOR
from jepsen_lite.machine.disks.model.inodes import MAX_SIZE, NOW
from jepsen_lite.machine.disks.model.journal import Journal
from jepsen_lite.machine.disks.model.survival import NEVER, Span, Unsynced

_NONE, _SOME, _ALL = range(3)
_CHANGE_ODDS: Final = (60, 22, 18)
_DATA_ODDS: Final = (22, 70, 8)
_EMPTYING_CHANCE: Final = 0.85
_ZEROS_CHANCE: Final = 0.3
_EARLIER_CHANCE: Final = 0.25


def _how_much(random: Random, odds: tuple[int, int, int]) -> int:
    return random.choices((_NONE, _SOME, _ALL), odds)[0]


def _how_many_changes(journal: Journal, random: Random) -> int:
    amount, pending = _how_much(random, _CHANGE_ODDS), len(journal.pending)
    if amount == _SOME and pending > 1:
        return random.randrange(1, pending)
    return pending if amount == _ALL else 0


def _emptying(journal: Journal, random: Random) -> int | None:
    """Most of the time, return the position of a truncation that began to rewrite a synced file.

    Other changes do harm when they are lost, but this one does when it is the last to survive. A
    file that is never synced, such as a pid file, must not protect the changes before it.
    """
    positions = [
        position
        for position, one in journal.pending.items()
        if isinstance(one, Resize) and not one.size
        if one.file.ever_synced and one.file.stored.size and one.file.cached.size
    ]
    return random.choice(positions) if positions and random.random() < _EMPTYING_CHANCE else None


def commit_some(journal: Journal, random: Random, *, ext4: bool) -> None:
    """Store a prefix of the journal on ext4, and otherwise any of its changes."""
    if not ext4:
        journal.commit(random.sample(list(journal.pending), _how_many_changes(journal, random)))
        if (emptying := _emptying(journal, random)) is not None:
            journal.commit([emptying])
    elif (last := _emptying(journal, random)) is None:
        journal.commit(list(journal.pending)[: _how_many_changes(journal, random)])
    else:
        journal.commit_before(last + 1)


def tear(unsynced: Unsynced, random: Random, *, ext4: bool) -> None:
    """Store none, some or all of the unsynced data of one file."""
    amount = _how_much(random, _DATA_ODDS)
    if amount == _ALL:
        unsynced.store(MAX_SIZE, [Span(0, MAX_SIZE)])
    elif amount == _SOME:
        (_tear_like_ext4 if ext4 else _tear_strictly)(unsynced, random)


def _tear_like_ext4(unsynced: Unsynced, random: Random) -> None:
    """Store some pages. Appended data is either cut short, or has zeros in it."""
    size, pages = unsynced.size(), list(unsynced.versions)
    if not unsynced.appends:
        unsynced.store(size, _some_pages(unsynced, pages, random))
        return
    append, tail = random.choice(unsynced.appends), unsynced.file.stored.size // PAGE
    spans = list(_some_pages(unsynced, [index for index in pages if index < tail], random))
    if random.random() >= _ZEROS_CHANCE:
        cuts = unsynced.cuts(append)
        size = random.choice(random.choice(cuts)) if cuts else append.size
        spans.append(Span(tail * PAGE, MAX_SIZE))
    elif random.random() < 0.5:
        spans.append(Span(tail * PAGE, MAX_SIZE, random.choice((NEVER, append.position))))
    else:
        spans += _some_pages(unsynced, [index for index in pages if index >= tail], random)
    unsynced.store(size, spans)


def _some_pages(unsynced: Unsynced, pages: list[int], random: Random) -> Iterator[Span]:
    """Yield about half of *pages*. One is surely lost, or torn if it is written in place."""
    interrupted = random.choice(pages) if pages else None
    for index in pages:
        start = index * PAGE
        if (moment := _moment(unsynced, index, random)) != NOW:
            yield Span(start, start + PAGE, moment)
        elif index != interrupted:
            if random.random() < 0.5:
                yield Span(start, start + PAGE)
        elif unsynced.is_overwrite(index) and (stops := unsynced.changed_sectors(index)[1:]):
            yield Span(start, random.choice(stops))


def _moment(unsynced: Unsynced, index: int, random: Random) -> int:
    """Choose when a page was last written back."""
    earlier = unsynced.versions[index][:-1]
    return random.choice(earlier).until if earlier and random.random() < _EARLIER_CHANCE else NOW


def _tear_strictly(unsynced: Unsynced, random: Random) -> None:
    """Store any sectors, and any size."""
    size = unsynced.size()
    size = random.choice((size, random.randint(unsynced.file.stored.size, size)))
    share = random.choice((0, 0.5, 0.5, 0.9, 1))
    moments = {index: _moment(unsynced, index, random) for index in unsynced.versions}
    spans = (
        Span(at, at + SECTOR, moment)
        for index, moment in moments.items()
        for at in range(index * PAGE, (index + 1) * PAGE, SECTOR)
        if random.random() < share
    )
    unsynced.store(size, spans)
