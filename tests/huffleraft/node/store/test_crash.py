"""A real process loses no acknowledged write when it is killed or its disk fails."""

from __future__ import annotations

import random
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from huffleraft.core.types import LogIndex
from huffleraft.node.store.directory import WAL
from tests.huffleraft.node.store import system_calls
from tests.huffleraft.node.store.directories import contents
from tests.huffleraft.node.store.strategies import commands
from tests.support.seed import SEED


def spawn(directory: Path, *arguments: str) -> subprocess.Popen[str]:
    """Start a process that writes to *directory*."""
    command = [
        sys.executable,
        "-m",
        "tests.huffleraft.node.store.killed_writer",
        str(directory),
        *arguments,
    ]
    root = Path(__file__).parents[4]
    return subprocess.Popen(command, cwd=root, stdout=subprocess.PIPE, text=True)


def assert_has_entries(directory: Path, acknowledged: LogIndex) -> None:
    """Assert that every acknowledged entry is there, and no entry that was never written."""
    recovered, _ = contents(directory)
    last = recovered.entries[-1].index
    assert last >= acknowledged, f"{acknowledged} was acknowledged, and {last} is the last; {SEED=}"
    assert recovered.entries[1:] == commands(2, last - 1)
    assert recovered.last_applied <= last


@pytest.mark.long
def test_acknowledged_writes_survive_repeated_kill_9(tmp_path: Path) -> None:
    rng = random.Random(SEED)
    acknowledged = 1
    for _ in range(5):
        with spawn(tmp_path) as process:
            assert process.stdout is not None
            for _ in range(rng.randrange(5, 150)):
                acknowledged = int(process.stdout.readline())
            process.kill()
            rest = process.stdout.read().splitlines()
        assert process.returncode == -signal.SIGKILL
        whole = [line for line in rest if line.isdigit()]
        # The kill may have truncated the last line, but all earlier lines are complete.
        acknowledged = int(whole[-2]) if len(whole) > 1 else acknowledged
        assert_has_entries(tmp_path, acknowledged)


@pytest.mark.long
def test_after_an_io_error_the_store_fails_permanently_and_loses_nothing(tmp_path: Path) -> None:
    system_calls.sqlite_vfs()  # skips the test if the child process could not use it
    with spawn(tmp_path, "300") as process:
        assert process.stdout is not None
        *numbers, first, second = process.stdout.read().splitlines()
    assert process.returncode == 0
    assert first.startswith("storage-failed the storage failed: disk I/O error (SQLITE_IOERR")
    assert second == first
    assert len(numbers) > 5
    assert (tmp_path / WAL).exists()
    assert_has_entries(tmp_path, int(numbers[-1]))
    with spawn(tmp_path) as process:  # the same directory, on a healthy disk
        assert process.stdout is not None
        more = int(process.stdout.readline())
        process.kill()
    assert more > int(numbers[-1])
    assert_has_entries(tmp_path, more)
