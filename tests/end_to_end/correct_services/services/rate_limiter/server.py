"""A database that limits its writes with a token bucket."""

import time

from services.shared.database import Database
from services.shared.node import serve
from services.shared.wire import RejectedError

WRITES_PER_SECOND = 10
BURST = 1


class LimitedDatabase(Database):
    tokens = BURST
    refilled_at = 0

    def add(self, element):
        with self.journal.lock:
            now = time.monotonic()
            self.tokens = min(BURST, self.tokens + (now - self.refilled_at) * WRITES_PER_SECOND)
            self.refilled_at = now
            if self.tokens < 1:
                raise RejectedError("too many requests")
            self.tokens -= 1
        super().add(element)


if __name__ == "__main__":
    serve(LimitedDatabase())
