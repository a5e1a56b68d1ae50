"""Ladybug: after a power loss during a checkpoint, the database can open with wrong rows.

Ladybug promises that a commit persists in full after a crash. It syncs the record of a checkpoint
before the data pages that the checkpoint has added. If those are lost, the database opens, and the
rows 1 and 2 read as 1 and 1.

The reproduction sets `throw_on_wal_replay_failure=False`. By default Ladybug also refuses a torn
log, which is documented, so we do not count it.

The promise is in:
https://docs.ladybugdb.com/cypher/transaction
"""

import ladybug

from jepsen_lite import crash_test


def connect():
    # By default, Ladybug refuses a torn log, as documented. The two sizes only save time.
    db = ladybug.Database(
        "db", throw_on_wal_replay_failure=False, buffer_pool_size=64 << 20, max_db_size=1 << 30
    )
    return ladybug.Connection(db)


def setup():
    connect().execute("CREATE NODE TABLE t (n INT64 PRIMARY KEY); CREATE (:t {n: 1}); CHECKPOINT")


def run():
    db = connect()
    db.execute("CREATE (:t {n: 2})")
    print("committed")
    db.execute("CHECKPOINT")


def check(acknowledged):
    db = connect()
    found = sorted(n for (n,) in db.execute("MATCH (row:t) RETURN row.n").get_all())
    assert found == [1, 2] or (found == [1] and not acknowledged), f"found {found}"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup))
