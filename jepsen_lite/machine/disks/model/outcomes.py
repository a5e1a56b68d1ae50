"""The ways to lose power that are worth trying.

There are far too many to try them all. Each of these stands for a mistake that a program can make,
and their number grows only with the changes, the files, and the logarithm of a file's pages.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain, combinations, count, islice, zip_longest
from math import comb
from random import Random
from typing import Final

from jepsen_lite.machine.disks.model.changes import Flush, NameChange
from jepsen_lite.machine.disks.model.content import PAGE
from jepsen_lite.machine.disks.model.inodes import MAX_SIZE, NOW, File
from jepsen_lite.machine.disks.model.journal import Journal
from jepsen_lite.machine.disks.model.survival import NEVER, FileOutcome, Outcome, Span, Unsynced
from jepsen_lite.machine.disks.model.twins import Twins

_FEW_PAGES: Final = 4
"""Up to this number, each page of a file is lost by itself."""
_FEW_REWRITES: Final = 4
_WHOLE: Final = (Span(0, MAX_SIZE),)


def list_outcomes(
    journal: Journal,
    files: list[File],
    seed: int,
    *,
    last_sync: int,
    ext4: bool,
    tears_alone: bool,
    represented: Collection[int],
) -> list[Outcome]:
    """List the outcomes for *journal* and the *files* with unsynced data, the plainest first.

    The kinds take turns, so that a list that is cut short still has some of each.

    A file that was already unsynced at the moment *last_sync* was torn in every way then. If it has
    not changed since, or has no durable data, it is likely a log that nobody syncs. All such files
    are torn together, and only twice, because they would otherwise add states to every crash.

    A file is torn while all else survives. With *tears_alone*, it is also torn while all else is
    lost, such as the log that would have repaired it.

    The *represented* inodes are lost and torn only together.
    """
    if not journal.pending and not files:
        return [Outcome()]
    views = list(_views(journal, files, ext4=ext4))
    positions = _positions(journal, represented)
    new, old, alone, crowd = [], [], [], []
    for reached, view in views:
        file, tears = view.file, _damaged(view, reached, ext4=ext4)
        is_first = min(file.moments(), default=NOW) >= last_sync
        if file.number in represented:
            if reached == NOW:
                lost = Outcome(files=(FileOutcome(file.number, 0),))
                crowd.append(chain([lost], tears))
        elif file.changed_at > last_sync and (is_first or file.stored.pages):
            new.append(list(tears))
            if tears_alone and len(files) > 1:
                alone.append([Outcome(reached, files=tear.files) for tear in new[-1]])
            if tears_alone and journal.pending and file.stored.pages:
                alone.append([Outcome(files=tear.files) for tear in new[-1]])
        elif reached == NOW:
            old.append(islice(tears, 2))
    singles = [view for at, view in views if at == NOW and view.file.number not in represented]
    chosen = [file for file in files if file.number not in represented]
    kinds = [
        _prefixes(positions, files),
        _in_turns([*new, _together(old), _together(crowd)]),
        _single_files(singles),
        _interruptions(chosen, last_sync, Random(seed)),
        _in_turns(alone),
    ]
    if not ext4:
        kinds.append(_single_changes(positions))
    return list(dict.fromkeys([Outcome(), Outcome(NOW, NOW, NOW), *_in_turns(kinds)]))


def _in_turns(kinds: Iterable[Iterable[Outcome]]) -> Iterator[Outcome]:
    return filter(None, chain.from_iterable(zip_longest(*kinds)))


def _together(tears: Iterable[Iterator[Outcome]]) -> Iterator[Outcome]:
    """Tear several files at once."""
    for outcomes in zip_longest(*tears):
        yield Outcome(NOW, NOW, NOW, tuple(each.files[0] for each in outcomes if each))


def _positions(journal: Journal, represented: Collection[int]) -> list[int]:
    """Return the positions of the changes, except within a run of changes to *represented*."""
    positions, was_skipped = [], False
    for position, change in journal.pending.items():
        is_skipped = all(inode.number in represented for inode in change.subjects)
        if not (is_skipped and was_skipped):
            positions.append(position)
        was_skipped = is_skipped
    return positions


def _prefixes(positions: list[int], files: list[File]) -> Iterator[Outcome]:
    """Yield each prefix of the journal with no data, with the data of its time, and with all."""
    if files and positions:
        yield Outcome(NOW)
    for position in reversed(positions):
        if position != positions[0]:
            yield Outcome(position)
        if files:
            yield Outcome(position, position, position)
            yield Outcome(position, NOW, NOW)


def _single_changes(positions: list[int]) -> Iterator[Outcome]:
    """Lose only one change and those that need it, or keep only one and those that it needs."""
    for position in reversed(positions):
        yield Outcome(NOW, NOW, NOW, exception=position)
        yield Outcome(NEVER, NOW, NOW, exception=position)


def _single_files(views: list[Unsynced]) -> Iterator[Outcome]:
    """Lose the data of only one file, or keep only that of the one that was changed last."""
    for view in views if len(views) > 1 else ():
        yield Outcome(NOW, NOW, NOW, (FileOutcome(view.file.number, 0),))
        if len(views) > 2 and view is views[0]:
            yield Outcome(NOW, files=(FileOutcome(view.file.number, view.size(), _WHOLE),))


def _interruptions(files: list[File], since: int, random: Random) -> Iterator[Outcome]:
    """Keep all up to the last write of a file, or up to a write that replaced unsynced data."""
    files = [file for file in files if file.changed_at > since]
    lasts = [max(moments) for file in files if len(moments := file.moments()) > 1]
    rewrites = sorted(
        {each.until for file in files for each in file.earlier if each.until >= since}
    )
    for moment in lasts + random.sample(rewrites, min(len(rewrites), _FEW_REWRITES)):
        yield Outcome(moment, moment, moment)


def _views(journal: Journal, files: list[File], *, ext4: bool) -> Iterator[tuple[int, Unsynced]]:
    """Yield the files, last written first, with the prefixes of the journal in which to tear them.

    That is the whole journal, and the part before a change that stores or discards their data.
    """
    removals = {
        inode: position
        for position, change in journal.pending.items()
        if isinstance(change, NameChange)
        for inode in change.removed
    }
    for file in sorted(files, key=lambda file: -file.changed_at):
        changes, written = journal.changes_of(file), min(file.moments())
        hiding = [
            each.position
            for each in changes
            if each.position > written and (each.pages if isinstance(each, Flush) else each.freed)
        ]
        last = NOW if file.links else removals.get(file, NEVER)
        for reached in dict.fromkeys([last, *hiding[-1:], *hiding[:1]]):
            twins = Twins()
            for change in changes:
                if change.position < reached:
                    change.copy(twins).store()
            twin = twins.of(file) if changes else file
            undone = [change for change in changes if change.position >= reached]
            yield reached, Unsynced(twin, reached, undone) if ext4 else Unsynced(twin)


def _damaged(view: Unsynced, reached: int, *, ext4: bool) -> Iterator[Outcome]:
    """Keep a part of one file's data, and all data of the others."""

    def keeping(spans: Iterable[Span], size: int = MAX_SIZE) -> Outcome:
        return Outcome(reached, NOW, NOW, (FileOutcome(view.file.number, size, tuple(spans)),))

    pages = view.changed_pages()
    if size := _torn_size(view, ext4=ext4):
        yield keeping(_WHOLE, size)
    losses = (
        keeping(_all_but((index * PAGE, (index + 1) * PAGE) for index in lost))
        for lost in _page_losses(view, pages)
    )
    yield from islice(losses, 1)
    if view.appends:
        yield keeping(())
    tears = [
        (index * PAGE, sectors[len(sectors) // 2], (index + 1) * PAGE)
        for index in pages
        if (view.is_overwrite(index) or not ext4) and (sectors := view.changed_sectors(index))[1:]
    ]
    if tears:
        yield keeping(_all_but((middle, end) for _, middle, end in tears))
    if tears and not ext4:
        yield keeping(_all_but((start, middle) for start, middle, _ in tears))
    yield from losses
    if len(view.appends) > 1:
        yield keeping([Span(0, MAX_SIZE, view.appends[-1].position)])
    if view.appends and pages and pages[0] * PAGE < view.file.stored.size:
        yield keeping(_WHOLE, size=0)


def _torn_size(view: Unsynced, *, ext4: bool) -> int | None:
    """Return a size inside the last append that can be cut. It is the same at each crash."""
    for append in reversed(view.appends):
        cuts = view.cuts(append) if ext4 else [range(append.size + 1, append.end)]
        if cuts and cuts[0]:
            return Random(append.position).choice(cuts[0])
    return None


def _page_losses(view: Unsynced, pages: list[int]) -> Iterator[Sequence[int]]:
    """Yield sets of pages to lose. Of any two pages, each is lost once while the other is kept."""
    if len(pages) < 2:
        return
    newest = max(reversed(pages), key=lambda index: view.versions[index][-1].position)
    yield [index for index in pages if index != newest]
    if len(pages) <= _FEW_PAGES:
        yield from ([index] for index in reversed(pages))
        return
    yield [index for index in pages[1:-1] if index != newest]
    # Each page is lost in a different half of the rounds, and no such half contains another.
    rounds = range(next(each for each in count() if comb(each, each // 2) >= len(pages)))
    halves = list(zip(pages, combinations(rounds, len(rounds) // 2), strict=False))
    for number in rounds:
        yield [index for index, half in halves if number in half]


def _all_but(gaps: Iterable[tuple[int, int]]) -> Iterator[Span]:
    """Yield the spans around *gaps*, which are in ascending order."""
    at = 0
    for start, end in gaps:
        if at < start:
            yield Span(at, start)
        at = end
    yield Span(at, MAX_SIZE)
