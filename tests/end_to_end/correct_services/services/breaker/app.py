"""An application server that stops calling its database for a while after several failures."""

import time

from services.shared.app import App
from services.shared.node import serve
from services.shared.wire import RejectedError

FAILURES_TO_OPEN = 3
OPEN_SECONDS = 7


class AppWithBreaker(App):
    failures = 0
    open_until = 0

    def query(self, *request):
        if time.monotonic() < self.open_until:
            raise RejectedError("the circuit is open")
        try:
            result = super().query(*request)
        except OSError:
            self.failures += 1
            if self.failures >= FAILURES_TO_OPEN:
                self.open_until = time.monotonic() + OPEN_SECONDS
            raise
        self.failures = 0
        return result


if __name__ == "__main__":
    serve(AppWithBreaker())
