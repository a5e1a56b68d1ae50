"""Of two servers, one is ready but refuses every request. They swap places in each fault."""

from services.shared.clients import address_of
from services.shared.targets import BaseTarget
from services.shared.wire import call_once

from jepsen_lite import Role


class Standby(BaseTarget):
    roles = (Role("db", clients=False, failover=False), Role("app", nodes=2, after="db"))
    programs = ("standby.database", "standby.app", "standby.app")
    faults = ("kill-leader", "pause-leader")

    def ready(self, node):
        if node.role == "db":
            call_once(address_of(node), "holder")  # It raises if the database is down.
            return True
        return call_once(address_of(node), "status") != "starting"

    def leader(self, nodes):
        holders = [call_once(address_of(node), "holder") for node in nodes if node.role == "db"]
        return next((node for node in nodes if node.name in holders), None)
