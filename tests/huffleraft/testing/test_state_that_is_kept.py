"""The kit looks at rows, snapshots and kills: ours pass, and each broken store is found."""

from __future__ import annotations

import itertools
import os
import signal
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from huffleraft.core import Persist, Snapshot
from huffleraft.errors import SnapshotDamaged
from huffleraft.ports import Flush, Recovered, Row, Scanned, SnapshotCopy
from huffleraft.testing import NotConforming, check_kills, check_rows, check_snapshots
from tests.huffleraft.testing.ours import OurMemory, OurSqlite


@pytest.mark.deep
def test_our_own_stores_keep_rows_and_copies(tmp_path: Path) -> None:
    numbers = itertools.count()
    check_rows(OurMemory, examples=20)
    check_snapshots(OurMemory, examples=10)
    check_rows(lambda: OurSqlite(tmp_path / str(next(numbers))), examples=3)
    check_snapshots(lambda: OurSqlite(tmp_path / str(next(numbers))), examples=2)


@pytest.mark.deep
def test_our_own_store_keeps_what_it_acknowledged_before_a_kill(tmp_path: Path) -> None:
    check_kills(OurSqlite, tmp_path / "node", kills=2)


class Altered:
    """A store that does one thing otherwise."""

    def __init__(self, inner: Any) -> None:
        self.inner = inner

    def __getattr__(self, name: str) -> Any:
        return getattr(self.inner, name)


def disk_under(broken: type[Altered]) -> Any:
    class Disk(OurMemory):
        async def open(self) -> tuple[Any, Recovered]:
            storage, recovered = await super().open()
            return broken(storage), recovered

        async def close(self, storage: Any) -> None:
            await super().close(storage.inner)

    return Disk


# Rows.


class RemovesNothing(Altered):
    async def flush(self, changes: Flush) -> None:
        rows = {key: row for key, row in changes.rows.items() if row is not None}
        await self.inner.flush(replace(changes, rows=rows))


class ForgetsSessions(Altered):
    async def flush(self, changes: Flush) -> None:
        await self.inner.flush(replace(changes, sessions={}))


class FindsTooMuch(Altered):
    async def fetch(self, keys: Collection[str]) -> Mapping[str, Row]:
        return {"missing": Row(b"", 1, 1), **await self.inner.fetch(keys)}


class EndsTooSoon(Altered):
    async def scan(self, prefix: str, first: str, *, rows_max: int, bytes_max: int) -> Scanned:
        page = await self.inner.scan(prefix, first, rows_max=rows_max, bytes_max=bytes_max)
        return Scanned(page.rows, ended=True)


class StandsStill(Altered):
    async def flush(self, changes: Flush) -> None:
        await self.inner.flush(replace(changes, last_applied=1))


@pytest.mark.deep
@pytest.mark.parametrize(
    "broken,promise",
    [
        (RemovesNothing, "the rows must match what was flushed"),
        (ForgetsSessions, "the sessions must match what was flushed"),
        (FindsTooMuch, "the rows must match what was flushed"),
        (EndsTooSoon, "a scan must return the rows that match its prefix"),
        (StandsStill, "the last flushed index must be recovered"),
    ],
)
def test_a_store_that_keeps_rows_wrongly_is_found(broken: type[Altered], promise: str) -> None:
    with pytest.raises(NotConforming, match=promise):
        check_rows(disk_under(broken))


# Snapshots.


class CopiesWhatIsThereNow(Altered):
    async def read_copy(self, copy: SnapshotCopy, offset: int, size: int) -> bytes:
        newest = await self.inner.copy_rows()
        data: bytes = await self.inner.read_copy(newest, offset, size)
        return data


class TakesDamage(Altered):
    async def finish_staged(self) -> None:
        with suppress(SnapshotDamaged):
            await self.inner.finish_staged()


class RestoresNothing(Altered):
    async def restore(self, snapshot: Snapshot) -> None:
        """Leave everything as it is."""


class LosesTheInstall(Altered):
    async def write(self, writes: Sequence[Persist]) -> None:
        if writes[0].snapshot is None:
            await self.inner.write(writes)


@pytest.mark.parametrize(
    "broken,promise",
    [
        (CopiesWhatIsThereNow, "a snapshot's data must match its reported size"),
        (TakesDamage, "a damaged snapshot must be refused"),
        (RestoresNothing, "the restored rows must"),
        (
            LosesTheInstall,
            "an installed snapshot must survive a restart|a storage must open its own data",
        ),
    ],
)
def test_a_store_that_keeps_copies_wrongly_is_found(broken: type[Altered], promise: str) -> None:
    with pytest.raises(NotConforming, match=promise):
        check_snapshots(disk_under(broken), examples=10)


# Kills.


class OnlyAcknowledges(Altered):
    async def write(self, writes: Sequence[Persist]) -> None:
        """Say that they are durable, and mean to write them later."""


class DiesHalfWay(Altered):
    """Writes one after the other, and loses its process between two of a group."""

    groups = 0

    async def write(self, writes: Sequence[Persist]) -> None:
        self.groups += 1
        for write in writes:
            await self.inner.write((write,))
            if self.groups == 3:
                os.kill(os.getpid(), signal.SIGKILL)


class Early(OurSqlite):
    async def open(self) -> tuple[Any, Recovered]:
        storage, recovered = await super().open()
        return OnlyAcknowledges(storage), recovered

    async def close(self, storage: Any) -> None:
        await super().close(storage.inner)


class Torn(OurSqlite):
    async def open(self) -> tuple[Any, Recovered]:
        storage, recovered = await super().open()
        return DiesHalfWay(storage), recovered

    async def close(self, storage: Any) -> None:
        await super().close(storage.inner)


@pytest.mark.deep
@pytest.mark.parametrize(
    "broken,promise",
    [
        (Early, "acknowledged writes must survive a kill"),
        (Torn, "a group of writes must be atomic"),
    ],
)
def test_a_store_that_a_kill_takes_something_from_is_found(
    broken: type[OurSqlite], promise: str, tmp_path: Path
) -> None:
    with pytest.raises(NotConforming, match=promise):
        check_kills(broken, tmp_path / "node", kills=1)
