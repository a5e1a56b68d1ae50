"""A replica that forwards writes, and applies the primary's entries after a delay."""

import threading
import time

from services.shared.database import Database
from services.shared.node import UPSTREAM, log, poll_upstream, serve
from services.shared.wire import call_once

APPLY_SECONDS = 0.5


class Replica(Database):
    def add(self, element):
        call_once(UPSTREAM, "add", element)

    def replicate(self, primary):
        if missing := primary.call("elements", len(self.journal.entries)):
            log(f"catching up on {len(missing)} entries")
            time.sleep(APPLY_SECONDS)
            for element in missing:
                self.journal.append(element)


if __name__ == "__main__":
    replica = Replica()
    threading.Thread(target=poll_upstream, args=(replica.replicate,), daemon=True).start()
    serve(replica)
