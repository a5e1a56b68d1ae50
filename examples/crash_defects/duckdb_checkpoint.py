"""DuckDB: a power loss during a checkpoint can leave a database that does not open.

DuckDB promises that commits survive a power loss. A checkpoint overwrites the 256 KiB metadata
block that the current header points to, and that block has one checksum. If only a part of the
write reaches the disk, opening fails with `Corrupt database file`. None or all of it is harmless,
so the window is short, and on real ext4 we had to force the partial writeback.

The promise is in:
https://github.com/duckdb/duckdb-web/blob/main/_posts/2024-09-25-changing-data-with-confidence-and-acid.md
"""

import duckdb

from jepsen_lite import crash_test


def setup():
    with duckdb.connect("db") as db:
        db.execute("CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (1)")


def run():
    with duckdb.connect("db") as db:
        db.execute("INSERT INTO t VALUES (2)")
        print("committed")
        db.execute("CHECKPOINT")


def check(acknowledged):
    found = [n for (n,) in duckdb.connect("db").execute("SELECT n FROM t ORDER BY n").fetchall()]
    assert found == [1, 2] or (found == [1] and not acknowledged), f"found {found}"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup))
