"""Describes to jepsen_lite how to start the guest list and how to use it."""

import json
import sys
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

from jepsen_lite import Target

SERVER = Path(__file__).resolve().with_name("server.py")
HTTP = build_opener(ProxyHandler({}))  # ignores $http_proxy


class Client:
    """Has the two methods that the workload `set` calls."""

    def __init__(self, node):
        self.url = f"http://{node.host}:{node.public['client']}/guests"

    def add(self, element):
        HTTP.open(self.url, data=str(element).encode(), timeout=5).close()

    def elements(self):
        with HTTP.open(self.url, timeout=5) as response:
            return json.load(response)


class GuestList(Target):
    workload = "set"
    clients_per_node = 4
    operation_seconds = 5
    recovery_seconds = 10
    fault_seconds = 1

    def commands(self, me, nodes):
        peers = [str(node.public["client"]) for node in nodes if node != me]
        return [[sys.executable, str(SERVER), str(me.listen["client"]), *peers]]

    def client(self, node):
        return Client(node)
