"""rocksdict: a power loss while a database is being opened can keep it from opening again.

The docstring of `WriteOptions.sync` promises that a write leaves the operating system's cache
before it completes. The data does survive, and RocksDB is not at fault. But opening a database for
writing truncates and rewrites `rocksdict-config.json`. If that is interrupted, `Rdict(path)` fails
with an error about the comparator, until you restore the file.
"""

import rocksdict

from jepsen_lite import crash_test


def save(key):
    options = rocksdict.WriteOptions()
    options.sync = True
    db = rocksdict.Rdict("db")
    db.put(key, "value", options)
    return db


def setup():
    save(1).close()


def run():
    db = save(2)
    print("saved")
    db.close()


def check(acknowledged):
    found = list(rocksdict.Rdict("db").keys())
    assert found == [1, 2] or (found == [1] and not acknowledged), f"found {found}"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup))
