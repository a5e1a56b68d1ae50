"""A database that also grants the lease of the active application server."""

import time

from services.shared.database import Database
from services.shared.node import serve

TTL_SECONDS = 3


class DatabaseWithLease(Database):
    owner = None
    expires_at = 0

    def acquire(self, name):
        with self.journal.lock:
            if self.holder() in (None, name):
                self.owner, self.expires_at = name, time.monotonic() + TTL_SECONDS
            return self.owner == name

    def holder(self):
        return self.owner if time.monotonic() < self.expires_at else None


if __name__ == "__main__":
    serve(DatabaseWithLease())
