"""A counter with optimistic transactions, which take longer as its table grows."""

import time

from services.shared.journal import Journal
from services.shared.node import serve
from services.shared.wire import RejectedError

SECONDS_PER_ROW = 0.002
LONGEST_SECONDS = 0.2


class Counter:
    def __init__(self):
        self.rows = Journal()

    def increment(self, amount):
        version = len(self.rows.entries)
        time.sleep(min(version * SECONDS_PER_ROW, LONGEST_SECONDS))
        with self.rows.lock:
            if len(self.rows.entries) != version:
                raise RejectedError("the transaction was rolled back after a write conflict")
            self.rows.append(amount)

    def count(self):
        return sum(self.rows.entries)


if __name__ == "__main__":
    serve(Counter())
