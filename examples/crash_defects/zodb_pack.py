"""ZODB: a power loss after `pack()` can leave an empty database.

ZODB promises ACID transactions. `pack()` can lose all of them in two ways:

- It renames the packed file to `Data.fs` without syncing it, so the file can be empty or damaged.
- It first renames `Data.fs` to `Data.fs.old`. After a crash between the two renames, ZODB creates
  an empty database.

In both cases the data is still in `Data.fs.old`.

The promise is in:
https://github.com/zopefoundation/ZODB
"""

import ZODB.FileStorage

from jepsen_lite import crash_test


def setup():
    with ZODB.DB("Data.fs").transaction() as connection:
        connection.root()["numbers"] = [1]


def run():
    db = ZODB.DB("Data.fs")
    with db.transaction() as connection:
        connection.root()["numbers"] = [1, 2]
    print("committed")
    db.pack()
    db.close()


def check(acknowledged):
    with ZODB.DB("Data.fs").transaction() as connection:
        found = connection.root().get("numbers", [])
    assert found == [1, 2] or (found == [1] and not acknowledged), f"found {found}"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup))
