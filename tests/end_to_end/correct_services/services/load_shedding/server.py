"""A database that admits a growing share of its writes after a restart."""

import random
import time

from services.shared.database import Database
from services.shared.node import serve

WARM_UP_SECONDS = 5


class SheddingDatabase(Database):
    def __init__(self):
        super().__init__()
        self.started_at = time.monotonic()

    def add(self, element):
        admitted_share = (time.monotonic() - self.started_at) / WARM_UP_SECONDS
        if self.journal.is_reopened and random.random() > admitted_share:
            raise OSError("service unavailable while warming up")
        super().add(element)


if __name__ == "__main__":
    serve(SheddingDatabase())
