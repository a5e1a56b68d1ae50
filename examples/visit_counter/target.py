"""Runs an application and its store. See docs/jepsen-lite/every-message.md."""

import socket
import sys
from pathlib import Path

from jepsen_lite import Role, Target

SERVER = Path(__file__).resolve().with_name("server.py")


class Client:
    def __init__(self, node):
        self.address = node.host, node.public["client"]

    def call(self, request):
        with socket.create_connection(self.address, timeout=3) as connection:
            connection.sendall(f"{request}\n".encode())
            if response := connection.makefile().readline():
                return int(response)
        raise ConnectionError("there was no response")

    def increment(self, amount):
        self.call(f"ADD {amount}")

    def count(self):
        return self.call("GET")


class VisitCounter(Target):
    """With `--option attempts=1`, the application does not retry, and is correct."""

    workload = "counter"
    rate = 30
    roles = (Role("store", clients=False, failover=False), Role("app", failover=False))

    def __init__(self, attempts=2):
        self.attempts = attempts

    def commands(self, me, nodes):
        upstream = [str(nodes[0].public["client"]), str(self.attempts)] if me.role == "app" else []
        return [[sys.executable, str(SERVER), str(me.listen["client"]), *upstream]]

    def client(self, node):
        return Client(node)
