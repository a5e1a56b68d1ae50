"""The last commit in the write-ahead log may be torn or unsynced, but damage to it is refused."""

from __future__ import annotations

import errno
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry
from huffleraft.errors import StorageCorrupt, StorageFailed
from huffleraft.node.store import wal
from huffleraft.node.store.directory import WAL
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.directories import contents, flip, in_memory, size
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.system_calls import hooked

FRAME_BYTES, HEADER_BYTES, SECTOR_BYTES = 4120, 24, 512


@pytest.fixture
def folder() -> Iterator[Path]:
    with TemporaryDirectory(dir=in_memory()) as name:
        yield Path(name)


def idle_after_a_write(folder: Path, commit_frame: int) -> list[Path]:
    """Return the images of a store whose last write ends with the frame number *commit_frame*.

    The first image is from before the store became idle, and the second from afterwards.
    """

    async def run() -> list[Path]:
        store, _ = await open_sqlite(folder / "live", found=FOUNDING)
        store._writer.on_idle = lambda: False
        while wal.scan(folder / "live" / WAL).good < commit_frame - 1:
            await store._run(lambda: store._database.pragma("user_version=1"))
        await store.write((Persist(1, entries=commands(2, 1)),))
        busy = shutil.copytree(folder / "live", folder / "busy")
        await store._writer.run(store._maintenance.when_idle)
        idle = shutil.copytree(folder / "live", folder / "idle")
        await store.close()
        return [busy, idle]

    images = anyio.run(run)
    assert wal.scan(images[0] / WAL).good == commit_frame
    return images


# The headers of frames 42 and 63 span two sectors.
@pytest.mark.long
@pytest.mark.parametrize(
    "frame", [41, *(pytest.param(n, marks=pytest.mark.long) for n in (5, 39, 40, 42, 62, 63))]
)
def test_damage_to_the_header_of_an_idle_stores_last_write_is_refused(
    frame: int, folder: Path
) -> None:
    _, idle = idle_after_a_write(folder, frame)
    header = 32 + (frame - 1) * FRAME_BYTES
    for offset in range(header, header + HEADER_BYTES):
        flip(idle, WAL, offset, offset % 8)
        with pytest.raises(StorageCorrupt, match=f"frame {frame}:"):
            wal.scan(idle / WAL)
        flip(idle, WAL, offset, offset % 8)
    with (idle / WAL).open("r+b") as file:
        file.seek(header)
        file.write(bytes(HEADER_BYTES))
    with pytest.raises(StorageCorrupt, match=f"frame {frame}:"):
        contents(idle)


def test_a_torn_last_write_or_no_op_is_dropped(folder: Path) -> None:
    busy, idle = idle_after_a_write(folder, 20)
    for image, frame, entries in ((busy, 20, 1), (idle, 21, 2), (idle, 22, 2), (idle, 23, 2)):
        torn = shutil.copytree(image, folder / f"torn {frame}")
        start = 32 + (frame - 1) * FRAME_BYTES
        with (torn / WAL).open("r+b") as file:
            file.truncate(start + FRAME_BYTES)
            file.seek(start)
            file.write(bytes(SECTOR_BYTES - start % SECTOR_BYTES))
        assert len(contents(torn)[0].entries) == entries


@pytest.mark.long
def test_a_power_loss_during_the_start_after_a_failed_sync_leaves_a_directory_that_opens(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The frames of the failed sync are readable, but reach the disk only if written again."""
    node, errors, is_armed = folder / "node", [OSError(errno.EIO, "")], []

    def fail_one_sync(name: str, _: int) -> None:
        if name == "fsync" and is_armed and errors:
            raise errors.pop()

    async def fail() -> range:
        store, _ = await open_sqlite(folder / "live", found=FOUNDING)
        store._writer.on_idle = lambda: False
        await store.write((Persist(1, entries=(Entry(1, 2, bytes(90_000)),)),))
        durable = size(folder / "live", WAL)
        is_armed.append(True)
        with pytest.raises(StorageFailed, match="FSYNC"):
            await store.write((Persist(2, entries=(Entry(1, 3, bytes(20_000)),)),))
        await store.close()
        return range(durable, size(shutil.copytree(folder / "live", node), WAL))

    with hooked(fail_one_sync):
        only_cached = set(anyio.run(fail))
    assert only_cached
    pwrite, header, images = os.pwrite, (node / WAL).read_bytes()[:32], []

    def write(file: int, data: bytes, at: int) -> int:
        if os.path.samestat(os.fstat(file), (node / WAL).stat()):
            only_cached.difference_update(range(at, at + len(data)))
        return pwrite(file, data, at)

    def lose_power(name: str, _: int) -> None:
        if name == "fsync" and (log := bytearray((node / WAL).read_bytes())).startswith(header):
            for at in only_cached:
                log[at] = 0
            images.append(shutil.copytree(node, folder / f"image {len(images)}"))
            (images[-1] / WAL).write_bytes(log)

    with monkeypatch.context() as system, hooked(lose_power):
        system.setattr(os, "pwrite", write)
        contents(node)
    assert len(images) >= 4
    for image in images:
        assert contents(image)[0].entries[1] == Entry(1, 2, bytes(90_000))
