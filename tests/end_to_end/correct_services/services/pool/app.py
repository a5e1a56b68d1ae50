"""An application server whose pool replaces a connection only after a request has failed on it."""

from queue import SimpleQueue

from services.shared.app import App
from services.shared.node import UPSTREAM, log, serve
from services.shared.wire import Connection

POOL_SIZE = 40


class AppWithPool(App):
    def __init__(self):
        self.pool = SimpleQueue()
        for _ in range(POOL_SIZE):
            self.pool.put(Connection(UPSTREAM))

    def query(self, *request):
        connection = self.pool.get()
        try:
            connection = connection or Connection(UPSTREAM)
            return connection.call(*request)
        except OSError:
            if connection:
                log("closing a stale connection")
                connection.close()
            connection = None
            raise
        finally:
            self.pool.put(connection)


if __name__ == "__main__":
    serve(AppWithPool())
