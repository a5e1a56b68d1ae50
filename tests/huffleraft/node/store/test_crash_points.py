"""A node loses no acknowledged write if it is killed between any two system calls, even twice."""

from __future__ import annotations

import hashlib
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.core.log import Entry
from huffleraft.node.store.database import CHECKPOINT_FRAMES
from huffleraft.node.store.directory import DATABASE, WAL
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.directories import contents, in_memory
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.system_calls import hooked

ENTRIES = (*commands(2, 3), Entry(1, 5, bytes(24_000)), *commands(6, 2))
"""One of these entries takes many system calls to write."""


def crash_images(work: Callable[[], object], at: Path, to: Path) -> list[Path]:
    """Copy the directory *at* before each system call of *work*, and return the distinct copies.

    The operating system keeps what a killed process has written, so each copy is what the next
    start would find after a kill at that moment.
    """
    images: dict[bytes, Path] = {}

    def keep(*_: object) -> None:
        digest = hashlib.sha256()
        for file in sorted(one for one in at.rglob("*") if one.is_file()):
            digest.update(f"{file.name} {file.stat().st_size}\n".encode() + file.read_bytes())
        if digest.digest() not in images:
            images[digest.digest()] = image = to / f"killed {len(images):03}"
            shutil.copytree(at, image)

    with hooked(keep):
        work()
    return list(images.values())


def run_node(path: Path, acknowledged: Callable[[int], object]) -> None:
    """Bootstrap a node, write all entries with a checkpoint in between, and close it."""

    async def run() -> None:
        store, _ = await open_sqlite(path, found=FOUNDING)
        acknowledged(1)
        for entry in ENTRIES:
            if entry.index == 4:
                store._database._frames = CHECKPOINT_FRAMES  # a checkpoint is due after this write
            await store.write((Persist(entry.index, entries=(entry,)),))
            acknowledged(entry.index)
        await store.close()

    anyio.run(run)


@pytest.fixture
def folder() -> Iterator[Path]:
    """A temporary folder for one test."""
    with TemporaryDirectory(dir=in_memory()) as name:
        yield Path(name)


@pytest.fixture(scope="module")
def images() -> Iterator[dict[Path, int]]:
    """The directory after a kill at each system call, with the last acknowledged index."""
    with TemporaryDirectory(dir=in_memory()) as name:
        yield _record_images(Path(name))


def _record_images(folder: Path) -> dict[Path, int]:
    (folder / "node").mkdir()
    acked = [0]
    at: dict[Path, int] = {}

    def acknowledged(index: int) -> None:
        new = [one for one in sorted(folder.glob("killed *")) if one not in at]
        at.update(dict.fromkeys(new, acked[0]))
        acked[0] = index

    crash_images(lambda: run_node(folder / "node", acknowledged), folder / "node", folder)
    acknowledged(0)
    return at


def assert_recovers(path: Path, acked: int) -> None:
    """Assert that a restart finds every acknowledged entry, and none that was never written."""
    recovered, _ = contents(path)
    found = recovered.entries[1:]
    assert len(found) + 1 >= acked, path
    assert found == ENTRIES[: len(found)], path


def test_a_node_killed_at_any_system_call_restarts_with_all_that_it_acknowledged(
    images: dict[Path, int], folder: Path
) -> None:
    assert len(images) > 60
    assert set(images.values()) == {0, *range(1, 8)}
    for image, acked in images.items():
        assert_recovers(shutil.copytree(image, folder / image.name), acked)


@pytest.mark.long
def test_a_second_kill_during_recovery_from_an_interrupted_write_loses_nothing(
    images: dict[Path, int], folder: Path
) -> None:
    """The frames of the interrupted write remain, and a start overwrites only the first ones."""
    interrupted = [image for image, acked in images.items() if acked == 4][-1]
    node = shutil.copytree(interrupted, folder / "node")
    killed = crash_images(lambda: contents(node), node, folder)
    assert len(killed) > 10
    for image in killed:
        assert_recovers(image, 4)


@pytest.mark.long
def test_reading_the_database_of_a_killed_node_with_another_tool_loses_nothing(
    images: dict[Path, int], folder: Path
) -> None:
    """Another tool checkpoints and removes the log as it closes the file."""
    for image, acked in images.items():
        if acked not in {3, 4}:  # between the two the log is checkpointed
            continue
        node = shutil.copytree(image, folder / image.name)
        connection = sqlite3.connect(node / DATABASE)
        assert connection.execute("SELECT count(*) FROM log").fetchone()[0] > 0
        connection.close()
        assert not (node / WAL).exists()
        assert_recovers(node, acked)
