"""`ready()` means that a node has every write, which is true only while the clients are paused."""

from services.shared.clients import address_of
from services.shared.targets import BaseTarget
from services.shared.wire import call_once

from jepsen_lite import Role


class CaughtUp(BaseTarget):
    roles = (Role("primary", failover=False), Role("replica", after="primary"))
    programs = ("shared.database", "caught_up.replica")

    def ready(self, node):
        elements = call_once(address_of(node), "elements")
        if node.role == "primary":
            return True
        (primary,) = node.peers
        return elements == call_once(address_of(primary), "elements")
