"""Check that a storage persists each group of writes atomically, and in the order given.

The storage must also increment its boot counter each time it is opened. See
`huffleraft.ports.Storage`, and obligations O2 and O6 in docs/embed/core.md.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Protocol, TypeVar

import anyio
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.core import Entry, Log, Persist, Vote
from huffleraft.core.invariants import Image, replay
from huffleraft.errors import HuffleraftError, StorageFailed
from huffleraft.ports import Recovered, Storage
from huffleraft.testing.verdict import NotConforming, check_settings, require, require_equal

S_co = TypeVar("S_co", covariant=True)


class Disk(Protocol[S_co]):
    """The place where a storage keeps its data. A disk starts empty and can be reopened."""

    async def open(self) -> tuple[S_co, Recovered]:
        """Open the storage, and bootstrap it if it is empty.

        The incremented boot counter must be durable before this method returns.
        """
        ...

    async def close(self, storage: Any) -> None:
        """Close *storage*. This may either shut it down cleanly or simulate a crash."""
        ...


@dataclass(frozen=True, slots=True)
class _WriteExample:
    """Generated test data for one write.

    The write may store a higher term and a vote, truncate the log, and append entries.
    """

    vote: tuple[int, str | None] | None
    cut: int | None
    terms: tuple[int, ...]


_writes = st.builds(
    _WriteExample,
    st.one_of(st.none(), st.tuples(st.integers(1, 3), st.sampled_from([None, "n1", "n2"]))),
    st.one_of(st.none(), st.integers(0, 4)),
    st.lists(st.integers(1, 3), max_size=4).map(tuple),
)
_groups = st.lists(st.lists(_writes, min_size=1, max_size=4), min_size=1, max_size=4)


def check_storage(new_disk: Callable[[], Disk[Storage]], *, examples: int = 50) -> None:
    """Raise NotConforming unless a storage preserves the vote and the log written to it.

    Each call of *new_disk* must return a new, empty disk.
    """

    @check_settings(examples)
    @given(_groups)
    def keeps(groups: list[list[_WriteExample]]) -> None:
        anyio.run(_check_writes, new_disk(), groups)

    keeps()
    anyio.run(_check_group_is_atomic, new_disk())


async def _check_writes(disk: Disk[Storage], groups: list[list[_WriteExample]]) -> None:
    storage, recovered = await open_or_fail(disk)
    held, boot, number = _image(recovered), recovered.boot, 0
    for group in groups:
        writes = []
        for example in group:
            number += 1
            writes.append(_write(example, number, held))
            held = replay(writes[-1], held)
        try:
            await storage.write(tuple(writes))
        except HuffleraftError as refusal:
            raise NotConforming(f"valid writes must be accepted: {writes}: {refusal}") from refusal
        await disk.close(storage)
        storage, recovered = await open_or_fail(disk)
        require(
            recovered.boot > boot,
            "the boot counter must increase with each open (O6)",
            f"got {recovered.boot}",
        )
        boot = recovered.boot
        _require_image(_image(recovered), held, f"after {writes}")
    await disk.close(storage)


def _write(example: _WriteExample, number: int, held: Image) -> Persist:
    """Turn *example* into a write that the Raft core could issue, given the disk contents *held*.

    The write never truncates the first log entry, and terms never decrease. The first write
    (*number* 1) raises the current term by an extra 1000. This keeps the current term at or above
    the term of every generated entry.
    """
    log, term = held.log, held.vote.current_term
    rise, voted_for = example.vote or (0, None)
    rise += 1000 if number == 1 else 0
    vote = Vote(term + rise, voted_for) if rise else None
    cut = None if example.cut is None else max(log.last_index - example.cut, 1) + 1
    last = log.last_index if cut is None else cut - 1
    lowest = log.term_at(last) or 1
    entries = tuple(
        Entry(max(lowest, 1) + step, last + place, b"%d" % number)
        for place, step in enumerate(sorted(example.terms), start=1)
    )
    cut = None if cut is not None and cut > log.last_index else cut
    return Persist(number, vote=vote, truncate_from=cut, entries=entries)


async def _check_group_is_atomic(disk: Disk[Storage]) -> None:
    """Check that a group of writes is atomic.

    The second write of the group is invalid, so the storage must discard the first write too.
    """
    storage, recovered = await disk.open()
    before = _image(recovered)
    gap = (Entry(1, before.log.last_index + 9, b"x"),)
    try:
        await storage.write((Persist(1, vote=Vote(99, "n1")), Persist(2, entries=gap)))
    except StorageFailed:
        pass
    else:
        raise NotConforming(
            "entries after a gap must be refused with StorageFailed: they were accepted"
        )
    with suppress(StorageFailed):
        await disk.close(storage)
    storage, recovered = await disk.open()
    _require_image(_image(recovered), before, "after a group that was refused")
    await disk.close(storage)


async def open_or_fail(disk: Disk[S_co]) -> tuple[S_co, Recovered]:
    """Open *disk*. Raise NotConforming if the storage rejects its own stored data."""
    try:
        return await disk.open()
    except HuffleraftError as refusal:
        raise NotConforming(f"a storage must open its own data: {refusal}") from refusal


def _image(recovered: Recovered) -> Image:
    return Image(recovered.vote, recovered.snapshot, Log(recovered.base, recovered.entries))


def _require_image(found: Image, held: Image, when: str) -> None:
    require_equal(found.vote, held.vote, f"the last vote must be kept {when}")
    require_equal(found.log, held.log, f"the log must match what was written {when}")
