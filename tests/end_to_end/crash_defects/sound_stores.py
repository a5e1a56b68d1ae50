"""Stores that must pass a crash test, each with a documented unsafe setting that must fail it."""

from contextlib import suppress
from hashlib import shake_128
from importlib import import_module


def value(key):
    """Return 700 characters, so that the keys of one run need more than one page."""
    return shake_128(b"%d" % key).hexdigest(350)


class Store:
    """The crash test. A subclass opens the store, and reads and writes it."""

    def __init__(self, module, *, safe, errors=()):
        self.module, self.safe, self.errors = module, safe, errors

    @property
    def library(self):
        """The module. libmdbx reads the boot ID as it is loaded, so each process imports it."""
        return import_module(self.module)

    def setup(self):
        self.open()
        self.put(0)
        self.db.close()

    def run(self):
        self.open()
        for key in range(1, 7):
            self.retrying(self.put, key)
            print(key)
            if key == 4:
                self.retrying(self.checkpoint)
        self.db.close()

    def retrying(self, step, *arguments):
        """Carry on after an error, as a service would."""
        for _ in range(2 * bool(self.errors)):
            with suppress(self.library.Error):
                return step(*arguments)
        return step(*arguments)

    def check(self, acknowledged):
        self.open()
        found = self.items()
        assert found.keys() >= {0, *map(int, acknowledged)}, f"lost a key: found {sorted(found)}"
        assert len(found) <= len(acknowledged) + 2, f"too many keys: found {sorted(found)}"
        assert found == {key: value(key) for key in range(len(found))}, "found wrong values"
        self.put(100)
        assert self.items() == {**found, 100: value(100)}, "a write after the recovery went wrong"

    def checkpoint(self):
        pass


class Sql(Store):
    """SQLite or Turso, with a write-ahead log."""

    def open(self):
        self.db = self.library.connect("db", isolation_level=None)
        self.execute("PRAGMA journal_mode=WAL")
        self.execute(f"PRAGMA synchronous={'FULL' if self.safe else 'OFF'}")
        self.execute("CREATE TABLE IF NOT EXISTS t (k INTEGER PRIMARY KEY, v TEXT)")

    def execute(self, statement, *arguments):
        return self.db.execute(statement, arguments).fetchall()

    def put(self, key):
        self.execute("INSERT INTO t VALUES (?, ?)", key, value(key))

    def items(self):
        assert self.execute("PRAGMA integrity_check") == [("ok",)], "the integrity check failed"
        return dict(self.execute("SELECT k, v FROM t"))

    def checkpoint(self):
        self.execute("PRAGMA wal_checkpoint(TRUNCATE)")


class Lmdb(Store):
    def open(self):
        self.db = self.library.open("db", sync=self.safe)

    def put(self, key):
        with self.db.begin(write=True) as transaction:
            transaction.put(b"%d" % key, value(key).encode())

    def items(self):
        with self.db.begin() as transaction:
            return {int(key): data.decode() for key, data in transaction.cursor()}


class Mdbx(Store):
    """SAFE_NOSYNC goes back to the last explicit sync, but only if the boot ID has changed."""

    def open(self):
        flags = self.library.MDBXEnvFlags
        mode = flags.MDBX_SAFE_NOSYNC if self.safe else flags.MDBX_UTTERLY_NOSYNC
        self.db = self.library.Env("db", flags=mode)

    def put(self, key):
        with self.db.rw_transaction() as transaction:
            transaction.open_map().put(transaction, b"%d" % key, value(key).encode())
            transaction.commit()
        if self.safe:
            self.db.sync(force=True)

    def items(self):
        with self.db.ro_transaction() as transaction, transaction.cursor(None) as cursor:
            return {int(key): data.decode() for key, data in cursor.iter()}


SOUND = {"sqlite3": Sql, "lmdb": Lmdb, "turso": Sql, "mdbx": Mdbx}
"""The test of each store, by the name of its module."""
