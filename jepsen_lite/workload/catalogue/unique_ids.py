"""The unique-ids workload, which checks that a system never returns the same ID twice."""

from collections.abc import Iterable
from random import Random

from jepsen_lite.workload.catalogue.base import Call, Workload, is_integer, ok, wrong_result
from jepsen_lite.workload.clients.request import Outcome, Request

_GENERATE = Request("generate", None)


class UniqueIds(Workload):
    """Requests new IDs."""

    name = "unique-ids"
    model = "unique-ids"
    methods = ("generate_id",)

    def request(self, rolls: Random) -> Request:  # noqa: ARG002
        """Return a request for an ID."""
        return _GENERATE

    async def perform(self, call: Call, request: Request) -> Outcome:  # noqa: ARG002
        """Call `generate_id`."""
        generated = await call("generate_id")
        if not is_integer(generated) and not isinstance(generated, str):
            raise wrong_result("generate_id", generated, "an integer or a string")
        return ok(generated)

    def probe(self) -> Request:
        """Return a request for an ID. An ID that is not recorded cannot cause a finding."""
        return _GENERATE

    def final(self) -> Iterable[Request]:
        """Return one more request, which shows whether a node recovered."""
        return [_GENERATE]
