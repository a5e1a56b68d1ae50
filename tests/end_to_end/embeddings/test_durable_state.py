"""The SQLite example applies each command exactly once, wherever it is killed."""

import signal
import sqlite3
from contextlib import closing

import pytest

from tests.end_to_end.embeddings.cluster import Cluster
from tests.end_to_end.embeddings.test_members import finish

pytestmark = pytest.mark.full

KILLED_AT_STATEMENT = """
import os, runpy, signal, sqlite3, sys
def connect(*arguments, real=sqlite3.connect, **options):
    connection = real(*arguments, **options)
    connection.set_trace_callback(before)
    return connection
def before(statement):
    if statement.startswith(awaited[0]):
        del awaited[0]
        if not awaited:
            os.kill(os.getpid(), signal.SIGKILL)
awaited, sqlite3.connect = {!r}, connect
del sys.argv[0]
sys.path.insert(0, os.path.dirname(sys.argv[0]))
runpy.run_path(sys.argv[0], run_name="__main__")
"""


def start_and_kill(cluster, node, *statements):
    """Start *node*, and kill it with SIGKILL just before the last of these SQL *statements*."""
    cluster.start(node, "-c", KILLED_AT_STATEMENT.format(list(statements)))
    assert cluster.running.pop(node).wait() == -signal.SIGKILL


def start_with_failing_database(cluster, node):
    """Start *node* with a database that refuses new notes, and return why the member halts."""
    with closing(sqlite3.connect(cluster.directory / node / "board.sqlite")) as database:
        database.execute(
            "CREATE TRIGGER refuse BEFORE INSERT ON notes BEGIN SELECT RAISE(FAIL, 'no room'); END"
        )
        cluster.start(node)
        process = cluster.running.pop(node)
        assert process.wait() == 1
        database.execute("DROP TRIGGER refuse")
    return process.printed("halted")[0]


def drop_old_entries(cluster):
    """Make the running members compact their logs, so that a stopped member needs a snapshot.

    A leader keeps entries for a peer that responded recently, and a fast machine gets here within
    that time. So the members restart first, and the new leader has never heard from that peer.
    """
    nodes = list(cluster.running)
    for node in nodes:
        cluster.stop(node)
    for node in nodes:
        cluster.start(node)
    cluster.commit(35)


def stored(cluster, node):
    with closing(sqlite3.connect(cluster.directory / node / "board.sqlite")) as database:
        notes = [note for (note,) in database.execute("SELECT note FROM notes ORDER BY position")]
        return notes, database.execute("SELECT last_applied FROM progress").fetchone()[0]


def test_a_member_survives_kills_within_commands_and_within_a_restore(tmp_path):
    with Cluster(tmp_path, "sqlite") as cluster:
        leader = cluster.commit(2)
        cluster.agree()
        node = next(one for one in cluster.running if one != leader)
        cluster.kill(node)
        before = stored(cluster, node)
        cluster.commit(2)

        assert "the database failed: no room" in start_with_failing_database(cluster, node)
        for statements in (["INSERT", "UPDATE"], ["INSERT", "COMMIT"]):
            start_and_kill(cluster, node, *statements)
            assert stored(cluster, node) == before
        start_and_kill(cluster, node, "INSERT", "INSERT")
        notes, index = before = stored(cluster, node)
        assert notes == cluster.running[leader].notes[: len(notes)] != []

        drop_old_entries(cluster)
        assert "could not be restored: no room" in start_with_failing_database(cluster, node)
        for last in (["INSERT"] * 5, ["UPDATE"], ["COMMIT"]):
            start_and_kill(cluster, node, "DELETE", *last)
            assert stored(cluster, node) == before

        cluster.start(node)
        cluster.commit()
        cluster.agree()
        for one in list(cluster.running):
            cluster.kill(one)
        assert stored(cluster, node)[1] > index + 35

        for file in (tmp_path / leader).glob("board.sqlite*"):
            file.unlink()  # the journal and its snapshot are enough to rebuild the database
        for one in ("n1", "n2", "n3"):
            cluster.start(one)
        cluster.commit()
        cluster.agree()
        assert set(cluster.committed) <= set(stored(cluster, leader)[0])
        finish(cluster, "restart", "snapshot", "snapshot install")
