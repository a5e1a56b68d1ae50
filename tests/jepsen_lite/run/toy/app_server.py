"""An application server in front of `server.py`: `app_server.py HOST PORT DB_HOST DB_PORT TRIES`.

With more than one try, it may add an element twice.
"""

import socket
import socketserver
import sys
from contextlib import suppress

host, port, db_host, db_port, tries = sys.argv[1:]


def forward(line):
    for _ in range(int(tries)):
        with suppress(OSError), socket.create_connection((db_host, int(db_port))) as db:
            db.sendall(line)
            if (response := db.makefile("rb").readline()).endswith(b"\n"):
                return response
    raise ConnectionError


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            for line in self.rfile:
                self.wfile.write(forward(line))


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


Server((host, int(port)), Handler).serve_forever()
