"""Targets for the lock server and the ID server."""

import socket
import sys
from pathlib import Path

from jepsen_lite import Target

SERVER = str(Path(__file__).with_name("lock_server.py"))
ID_SERVER = str(Path(__file__).with_name("id_server.py"))


class Client:
    def __init__(self, node):
        self.address = node.host, node.public["client"]

    def send(self, line):
        with socket.create_connection(self.address) as connection:
            connection.sendall(line.encode())
            return bool(int(connection.recv(1)))

    def acquire(self, owner):
        return self.send(f"acquire {owner}\n")

    def release(self, owner):
        return self.send(f"release {owner}\n")


class Lock(Target):
    nodes = 1
    workload = "lock"
    faults = ("clock-jump",)
    clients_per_node = 3
    rate = 200
    operation_seconds = 30.0
    start_seconds = recovery_seconds = 120.0
    settle_seconds = 0.0
    fault_seconds = 0.4

    def __init__(self, clock="monotonic", quirk="", script='exec "$@"'):
        self.arguments, self.script = [clock, quirk], script

    def commands(self, me, nodes):
        server = [sys.executable, "-IS", SERVER, me.host, me.listen["client"], *self.arguments]
        return [["bash", "-c", self.script, "bash", *server]]

    def client(self, node):
        return Client(node)


class IdClient:
    def __init__(self, node):
        self.address = node.host, node.public["client"]

    def generate_id(self):
        with socket.create_connection(self.address) as connection:
            if not (generated := connection.recv(100)):
                raise ConnectionError
            return generated.decode()


class Ids(Lock):
    workload = "unique-ids"
    fault_seconds = 1.0

    def __init__(self, kind):
        self.kind = kind

    def commands(self, me, nodes):
        return [[sys.executable, "-IS", ID_SERVER, me.host, me.listen["client"], self.kind]]

    def client(self, node):
        return IdClient(node)
