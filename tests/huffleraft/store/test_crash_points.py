"""A node may be killed between any two system calls, twice in a row, and keeps what it promised."""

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
from huffleraft.store.database import CHECKPOINT_FRAMES
from huffleraft.store.directory import DATABASE, WAL
from huffleraft.store.sqlite import open_sqlite
from tests.huffleraft.store.directories import contents, in_memory
from tests.huffleraft.store.strategies import FOUNDING, commands
from tests.huffleraft.store.system_calls import hooked

ENTRIES = (*commands(2, 3), Entry(1, 5, bytes(24_000)), *commands(6, 2))
"""One of them takes many calls to write."""


def left_by_kills(work: Callable[[], object], at: Path, to: Path) -> list[Path]:
    """What is left in *at* where *work* is killed, before each of its calls; each image once.

    The system keeps what a killed process has written, so the files as they are before a call are
    what the next start finds after a kill at that moment.
    """
    left: dict[bytes, Path] = {}

    def keep(*_: object) -> None:
        digest = hashlib.sha256()
        for file in sorted(one for one in at.rglob("*") if one.is_file()):
            digest.update(f"{file.name} {file.stat().st_size}\n".encode() + file.read_bytes())
        if digest.digest() not in left:
            left[digest.digest()] = image = to / f"killed {len(left):03}"
            shutil.copytree(at, image)

    with hooked(keep):
        work()
    return list(left.values())


def live(path: Path, acknowledged: Callable[[int], object]) -> None:
    """Found a node, write all entries, checkpoint the log in between, and close."""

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
    """A place for one test."""
    with TemporaryDirectory(dir=in_memory()) as name:
        yield Path(name)


@pytest.fixture(scope="module")
def left() -> Iterator[dict[Path, int]]:
    """What a node leaves that is killed anywhere in its life, and what it had promised by then."""
    with TemporaryDirectory(dir=in_memory()) as name:
        yield _left(Path(name))


def _left(folder: Path) -> dict[Path, int]:
    (folder / "node").mkdir()
    promised = [0]
    at: dict[Path, int] = {}

    def acknowledged(index: int) -> None:
        new = [one for one in sorted(folder.glob("killed *")) if one not in at]
        at.update(dict.fromkeys(new, promised[0]))
        promised[0] = index

    left_by_kills(lambda: live(folder / "node", acknowledged), folder / "node", folder)
    acknowledged(0)
    return at


def require_kept(path: Path, promised: int) -> None:
    """The next start finds everything that was promised, and nothing that nobody wrote."""
    recovered, _ = contents(path)
    found = recovered.entries[1:]
    assert len(found) + 1 >= promised, path
    assert found == ENTRIES[: len(found)], path


def test_a_node_killed_at_any_call_of_its_life_starts_with_all_that_it_acknowledged(
    left: dict[Path, int], folder: Path
) -> None:
    assert len(left) > 60
    assert set(left.values()) == {0, *range(1, 8)}
    for image, promised in left.items():
        require_kept(shutil.copytree(image, folder / image.name), promised)


@pytest.mark.long
def test_a_start_killed_at_any_call_after_a_kill_within_a_long_write_changes_nothing(
    left: dict[Path, int], folder: Path
) -> None:
    """The frames of the write that was cut short stay, and a start covers only the first."""
    cut_short = [image for image, promised in left.items() if promised == 4][-1]
    node = shutil.copytree(cut_short, folder / "node")
    killed = left_by_kills(lambda: contents(node), node, folder)
    assert len(killed) > 10
    for image in killed:
        require_kept(image, 4)


@pytest.mark.long
def test_whoever_looks_into_the_file_of_a_killed_node_loses_nothing(
    left: dict[Path, int], folder: Path
) -> None:
    """Another tool checkpoints and removes the log as it closes the file."""
    for image, promised in left.items():
        if promised not in {3, 4}:  # between the two the log is checkpointed
            continue
        node = shutil.copytree(image, folder / image.name)
        connection = sqlite3.connect(node / DATABASE)
        assert connection.execute("SELECT count(*) FROM log").fetchone()[0] > 0
        connection.close()
        assert not (node / WAL).exists()
        require_kept(node, promised)
