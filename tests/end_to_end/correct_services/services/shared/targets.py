"""The base classes of the targets."""

import json
import sys
from pathlib import Path

from services.shared.clients import JobsClient, SetClient, address_of

from jepsen_lite import Role, Target


class BaseTarget(Target):
    programs = ()
    """For each node, the module under `services` that it runs."""

    client_class = SetClient
    workload = "set"
    faults = ("kill-one",)
    rate = 20
    fault_seconds = 1
    operation_seconds = 2
    recovery_seconds = 15

    def commands(self, me, nodes):
        return [[sys.executable, "-S", "-m", f"services.{self.programs[me.index]}"]]

    def environment(self, me):
        first = min([me, *me.peers], key=lambda node: node.index)
        return {
            "PYTHONPATH": str(Path(__file__).parents[2]),
            "NODE_NAME": me.name,
            "NODE_LISTEN": json.dumps([me.host, me.listen["client"]]),
            "NODE_UPSTREAM": json.dumps(address_of(first)),
        }

    def client(self, node):
        return self.client_class(address_of(node))


class OneServer(BaseTarget):
    nodes = 1


class AppAndDatabase(BaseTarget):
    roles = (Role("db", clients=False, failover=False), Role("app", failover=False, after="db"))


class JobQueue(BaseTarget):
    roles = (Role("broker", failover=False), Role("worker", nodes=2, clients=False, after="broker"))
    client_class = JobsClient
    workload = "jobs"
    rate = 15
