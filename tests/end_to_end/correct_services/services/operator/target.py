"""A restarted node refuses every request until `intervene()` unseals it."""

from services.shared.clients import address_of
from services.shared.targets import OneServer
from services.shared.wire import call_once


class Operator(OneServer):
    programs = ("operator.server",)
    intervene_seconds = 5

    def intervene(self, nodes):
        for node in nodes:
            call_once(address_of(node), "unseal")
