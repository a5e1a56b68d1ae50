"""An application server with one connection, which it reopens with exponential backoff."""

import threading
import time

from services.shared.app import App
from services.shared.node import UPSTREAM, log, serve
from services.shared.wire import Connection

FIRST_DELAY_SECONDS = 0.4
LONGEST_DELAY_SECONDS = 6.4


class AppWithBackoff(App):
    def __init__(self):
        self.lock = threading.Lock()
        self.connection = connect()

    def query(self, *request):
        with self.lock:
            self.connection = self.connection or connect()
            try:
                return self.connection.call(*request)
            except OSError:
                self.connection.close()
                self.connection = None
                raise


def connect():
    """Return a connection on which the database has responded, however long that takes."""
    delay = FIRST_DELAY_SECONDS
    while True:
        try:
            connection = Connection(UPSTREAM)
            connection.call("elements")
            return connection
        except OSError as error:
            log(f"ERROR {error}; next attempt in {delay} s")
        time.sleep(delay)
        delay = min(2 * delay, LONGEST_DELAY_SECONDS)


if __name__ == "__main__":
    serve(AppWithBackoff())
