"""A child forked from a running node holds none of its locks, and its exit does no harm."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from huffleraft.errors import DataDirLocked
from huffleraft.node.store.database import Database
from huffleraft.node.store.directory import DATABASE, DataDirectory


def forked(work: Callable[[], object]) -> int:
    """Fork a child that calls *work* and exits, and return its process id."""
    child = os.fork()
    if child == 0:
        try:
            work()
        finally:
            os._exit(0)
    return child


def test_a_child_does_not_keep_the_directory_locked(tmp_path: Path) -> None:
    directory = DataDirectory.claim(tmp_path)
    resume, done = os.pipe()

    def wait_for_parent() -> None:
        os.close(done)
        os.read(resume, 1)

    child = forked(wait_for_parent)
    try:
        with pytest.raises(DataDirLocked):
            DataDirectory.claim(tmp_path)
        directory.release()
        DataDirectory.claim(tmp_path).release()
    finally:
        os.close(done)
        os.waitpid(child, 0)
        os.close(resume)


def test_a_child_that_releases_the_directory_leaves_it_locked_by_its_parent(tmp_path: Path) -> None:
    former = DataDirectory.claim(tmp_path)
    former.release()
    directory = DataDirectory.claim(tmp_path)  # reuses the same descriptor
    os.waitpid(forked(directory.release), 0)
    with pytest.raises(DataDirLocked):
        DataDirectory.claim(tmp_path)
    directory.release()
    del former


FORKS = """
import os, sys
from pathlib import Path
from huffleraft.node.store.database import Database

database = Database(Path(sys.argv[1]))
run = database.connection.exec_driver_sql
run("CREATE TABLE kept (value)")
go_on, done = os.pipe()
child = os.fork()
if child == 0:
    os.close(done)
    os.read(go_on, 1)
    sys.exit()  # a normal exit, at which Python closes open connections
run("INSERT INTO kept VALUES (1)")
Path(sys.argv[1]).read_bytes()  # closing the file frees its locks, as a process's exit does
os.close(done)
os.waitpid(child, 0)
os.kill(os.getpid(), 9)
"""


@pytest.mark.long
def test_a_child_that_exits_after_its_parent_loses_none_of_the_parents_writes(
    tmp_path: Path,
) -> None:
    """The child does not know about writes after the fork, and would checkpoint without them."""
    path = tmp_path / DATABASE
    root = Path(__file__).parents[4]
    subprocess.run([sys.executable, "-c", FORKS, str(path)], cwd=root, check=False)
    database = Database(path)
    assert database.connection.exec_driver_sql("SELECT value FROM kept").scalar() == 1
    database.close()
