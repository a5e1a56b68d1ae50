"""A counter of visits. The application passes each request on to the store, which keeps the count.

    python server.py PORT                        runs the store
    python server.py PORT STORE_PORT ATTEMPTS    runs the application

A request is a line with `ADD NUMBER` or `GET`, and its response is a line with the count.
"""

import socket
import sqlite3
import sys
from contextlib import closing, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer

PORT, *UPSTREAM = map(int, sys.argv[1:])


def execute(request: bytes) -> bytes:
    """Perform *request* in the store."""
    with closing(sqlite3.connect("visits.db")) as database, database:
        database.execute("CREATE TABLE IF NOT EXISTS visits (amount)")
        if request.startswith(b"ADD "):
            database.execute("INSERT INTO visits VALUES (?)", [int(request[4:])])
        return b"%d\n" % database.execute("SELECT total(amount) FROM visits").fetchone()


def forward(request: bytes, port: int, attempts: int) -> bytes:
    """Send *request* to the store. Return its response, or nothing if every attempt fails."""
    for _ in range(attempts):  # This is the bug: a failed attempt may have had its effect.
        with suppress(OSError), socket.create_connection(("127.0.0.1", port), 1) as store:
            store.sendall(request)
            if response := store.makefile("rb").readline():
                return response
    return b""


class Handler(StreamRequestHandler):
    """Serves one request on each connection."""

    def handle(self) -> None:
        """Respond as the application or as the store."""
        if (request := self.rfile.readline()).endswith(b"\n"):
            self.wfile.write(forward(request, *UPSTREAM) if UPSTREAM else execute(request))


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer(("127.0.0.1", PORT), Handler).serve_forever()
