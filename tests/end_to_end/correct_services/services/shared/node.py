"""What the process of a node needs: its settings, its log, and a way to serve or to poll."""

import json
import os
import socketserver
import sys
import time
from contextlib import suppress

from services.shared.wire import Connection, RejectedError, encode

NAME = os.environ["NODE_NAME"]
LISTEN = tuple(json.loads(os.environ["NODE_LISTEN"]))
UPSTREAM = tuple(json.loads(os.environ["NODE_UPSTREAM"]))
"""The address of the first node, which is the database, the broker or the primary."""


def log(message):
    sys.stderr.write(f"{message}\n")


def serve(service):
    """Serve the methods of *service* forever, with a thread for each connection."""

    def respond(method, *arguments):
        try:
            return "ok", getattr(service, method)(*arguments)
        except RejectedError as error:
            return "rejected", str(error)
        except OSError as error:
            log(f"ERROR {error}")
            return "error", str(error)

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            with suppress(ConnectionError):
                for line in self.rfile:
                    self.wfile.write(encode(respond(*json.loads(line))))

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True
        request_queue_size = 64

    Server(LISTEN, Handler).serve_forever()


def poll_upstream(step, seconds=0.1):
    """Call *step* with a connection forever. Wait for *seconds* unless it returns True."""
    while True:
        with suppress(OSError):
            connection = Connection(UPSTREAM)
            try:
                while True:
                    if not step(connection):
                        time.sleep(seconds)
            finally:
                connection.close()
        time.sleep(seconds)
