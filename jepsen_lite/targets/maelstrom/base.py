"""The base class of Maelstrom's workloads."""

from __future__ import annotations

from typing import ClassVar, Final

from jepsen_lite.targets.maelstrom.options import Sizes
from jepsen_lite.workload.catalogue.base import Call, Workload, ok
from jepsen_lite.workload.clients.request import Outcome, Request

_NO_PROBE: Final = Request("probe", None)


class MaelstromWorkload(Workload):
    """A workload whose client is a `client.Client`. A subclass defines `send`."""

    methods = ("request",)
    converges: ClassVar[bool] = False
    """Whether the nodes get time to converge before the final reads."""
    may_have_leader: ClassVar[bool] = False
    """Whether nodes may refuse requests until they have elected a leader, or if they are not it."""
    sizes: ClassVar[Sizes] = Sizes()
    """What the user chose for the transactions and for `kafka`. Other workloads ignore it."""

    def probe(self) -> Request:
        """Return a request that is never sent. A node is ready once it has responded to `init`."""
        return _NO_PROBE

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Perform *request*."""
        return ok() if request is _NO_PROBE else await self.send(call, request)

    async def send(self, call: Call, request: Request) -> Outcome:
        """Send the message for *request*, and return the outcome."""
        raise NotImplementedError
