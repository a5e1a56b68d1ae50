"""Reading a whole table through an SQL function gives the same rows and errors as fetching them."""

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest
from sqlalchemy import create_engine
from sqlalchemy.pool import StaticPool

from huffleraft.errors import StorageCorrupt
from huffleraft.node.ports import Row
from huffleraft.node.store import keyspace, schema

KEYS = [b"", b"\0", b"a", b"a\0", b"\xff", *(b"k%03d" % number for number in range(200))]
ROWS = {key: Row(bytes(1000 if key else 0), 1, 7) for key in KEYS}
"""Enough rows for several batches."""


@pytest.fixture
def connection():
    """A table whose rows are not stored in the order of their keys."""
    options = {"check_same_thread": False}
    engine = create_engine("sqlite://", poolclass=StaticPool, connect_args=options)
    with engine.connect() as connection:
        schema.tables.create_all(connection)
        for key in Random(0).sample(KEYS, len(KEYS)):
            keyspace.write_rows(connection, {key: ROWS[key]})
        yield connection
    engine.dispose()


def in_a_thread(function, *arguments):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *arguments).result()


def in_the_main_thread(function, *arguments):
    return function(*arguments)


def read(connection, first=b""):
    return list(keyspace.rows_between(connection, first))


@pytest.mark.parametrize("first", [b"", b"a\0", b"k1", b"\xff\0"])
@pytest.mark.parametrize("has_statistics", [False, True])
def test_sqlite_visits_the_rows_in_the_order_of_their_keys(connection, first, has_statistics):
    if has_statistics:
        connection.exec_driver_sql("ANALYZE")

    found = in_a_thread(read, connection, first)

    assert found == [(key, *ROWS[key]) for key in sorted(KEYS) if key >= first]


@pytest.mark.parametrize("run", [in_a_thread, in_the_main_thread])
@pytest.mark.parametrize("scan", [read, keyspace.verify])
@pytest.mark.parametrize("place", [1, 100, len(KEYS)])
def test_a_damaged_row_is_reported_wherever_it_is(connection, run, scan, place):
    change = "UPDATE kv SET version = ? WHERE rowid = ?"
    connection.exec_driver_sql(change, (2, place))

    with pytest.raises(StorageCorrupt, match="its row does not match its checksum"):
        run(scan, connection)

    connection.exec_driver_sql(change, (1, place))
    run(scan, connection)


@pytest.mark.parametrize("scan", [read, keyspace.verify])
def test_ctrl_c_during_a_scan_is_not_taken_for_damage(connection, scan, monkeypatch):
    def interrupted(_):
        raise KeyboardInterrupt

    monkeypatch.setattr(keyspace, "_row_checksum", interrupted)

    with pytest.raises(KeyboardInterrupt):
        scan(connection)
