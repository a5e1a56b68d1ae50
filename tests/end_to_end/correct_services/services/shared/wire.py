"""The protocol of all services: one line of JSON for each request, and one for its response."""

import json
import socket


class RejectedError(Exception):
    """The request definitely had no effect."""


class Connection:
    def __init__(self, address):
        # The timeout is longer than any of jepsen-lite's, as the manual asks.
        self.socket = socket.create_connection(tuple(address), timeout=30)
        self.responses = self.socket.makefile("rb")

    def call(self, method, *arguments):
        """Return the method's result. Raise RejectedError, or OSError if the outcome is unknown."""
        self.socket.sendall(encode([method, *arguments]))
        line = self.responses.readline()
        if not line.endswith(b"\n"):
            raise ConnectionError("the server closed the connection")
        status, result = json.loads(line)
        if status == "rejected":
            raise RejectedError(result)
        if status == "error":
            raise OSError(result)
        return result

    def close(self):
        self.responses.close()
        self.socket.close()


def encode(message):
    return json.dumps(message).encode() + b"\n"


def call_once(address, method, *arguments):
    """Send one request on a connection of its own."""
    connection = Connection(address)
    try:
        return connection.call(method, *arguments)
    finally:
        connection.close()
