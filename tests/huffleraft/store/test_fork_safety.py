"""A child that is forked while a node runs holds nothing of it, and harms nothing by its end."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from huffleraft.errors import DataDirLocked
from huffleraft.store.database import Database
from huffleraft.store.directory import DATABASE, DataDirectory


def forked(work: Callable[[], object]) -> int:
    """A child that does *work* and ends; it never returns here."""
    child = os.fork()
    if child == 0:
        try:
            work()
        finally:
            os._exit(0)
    return child


def test_a_child_does_not_keep_the_directory_locked(tmp_path: Path) -> None:
    directory = DataDirectory.claim(tmp_path)
    go_on, done = os.pipe()

    def live() -> None:
        os.close(done)
        os.read(go_on, 1)

    child = forked(live)
    try:
        with pytest.raises(DataDirLocked):
            DataDirectory.claim(tmp_path)
        directory.release()
        DataDirectory.claim(tmp_path).release()
    finally:
        os.close(done)
        os.waitpid(child, 0)
        os.close(go_on)


def test_a_child_that_lets_go_of_the_directory_leaves_it_to_its_parent(tmp_path: Path) -> None:
    former = DataDirectory.claim(tmp_path)
    former.release()
    directory = DataDirectory.claim(tmp_path)  # by the same descriptor
    os.waitpid(forked(directory.release), 0)
    with pytest.raises(DataDirLocked):
        DataDirectory.claim(tmp_path)
    directory.release()
    del former


FORKS = """
import os, sys
from pathlib import Path
from huffleraft.store.database import Database

database = Database(Path(sys.argv[1]))
run = database.connection.exec_driver_sql
run("CREATE TABLE kept (value)")
go_on, done = os.pipe()
child = os.fork()
if child == 0:
    os.close(done)
    os.read(go_on, 1)
    sys.exit()  # an ordinary end, at which Python closes what is open
run("INSERT INTO kept VALUES (1)")
Path(sys.argv[1]).read_bytes()  # closing the file frees its locks, as the end of a process does
os.close(done)
os.waitpid(child, 0)
os.kill(os.getpid(), 9)
"""


@pytest.mark.long
def test_a_child_that_ends_after_its_parent_loses_nothing_of_what_was_written(
    tmp_path: Path,
) -> None:
    """It knows nothing of what came after the fork, and would checkpoint the log without it."""
    path = tmp_path / DATABASE
    root = Path(__file__).parents[3]
    subprocess.run([sys.executable, "-c", FORKS, str(path)], cwd=root, check=False)
    database = Database(path)
    assert database.connection.exec_driver_sql("SELECT value FROM kept").scalar() == 1
    database.close()
