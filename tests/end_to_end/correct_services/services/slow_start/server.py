"""A database that starts at once when it is new, and slowly when it has data."""

import time

from services.shared.database import Database
from services.shared.node import log, serve

REBUILD_SECONDS = 7

if __name__ == "__main__":
    database = Database()
    if database.journal.is_reopened:
        log("rebuilding the index")
        time.sleep(REBUILD_SECONDS)
    serve(database)
