"""The counter workload, which increments one counter and reads it."""

from collections.abc import Iterable, Sequence
from random import Random
from typing import ClassVar, Final

from jepsen_lite.workload.catalogue.base import (
    Call,
    Cautious,
    Repeat,
    Workload,
    is_integer,
    ok,
    wrong_result,
)
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

_READ = Request("read", None)

DISTINCT_AMOUNTS: Final = range(10_000, 20_000)
"""No two of these add up to a third, and few are drawn twice, so an amount identifies its add."""

DISTINCT_TOTAL_MAX: Final = 2_000_000_000
"""Beyond this total, the amounts are small, so that the counter still fits into 32 bits."""

SMALL_AMOUNT_MAX: Final = 5

OUTAGE_REQUESTS_PER_ADD: Final = 3
"""While its node does not respond, one in this many requests of a client is an increment."""


class Counter(Workload):
    """Adds random amounts to a counter that starts at zero, and reads it."""

    name = "counter"
    model = "counter"
    methods = ("increment", "count")
    final_only_reads = True
    amounts: ClassVar[Sequence[int]] = DISTINCT_AMOUNTS
    """The amounts to choose from. A subclass may include negative ones."""

    _requested = 0
    """The sum of all amounts so far, whatever the outcome of their increments."""

    def request(self, rolls: Random) -> Request:
        """Return an increment."""
        is_full = self.amounts is DISTINCT_AMOUNTS and self._requested > DISTINCT_TOTAL_MAX
        amount = rolls.randint(1, SMALL_AMOUNT_MAX) if is_full else rolls.choice(self.amounts)
        self._requested += amount
        return Request("add", None, amount)

    def generator(self, rolls: Random, client: int) -> Generator:
        """Return a generator of increments.

        After an unknown outcome, it sends mostly reads until the node responds again, because each
        increment with an unknown outcome could hide a lost one.
        """
        return Cautious(
            super().generator(rolls, client),
            lambda: _READ if rolls.randrange(OUTAGE_REQUESTS_PER_ADD) else self.request(rolls),
        )

    def reader(self, rolls: Random) -> Generator:  # noqa: ARG002
        """Return a generator of reads."""
        return Repeat(lambda: _READ)

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call `increment` or `count`."""
        if request.f == "add":
            await call("increment", request.value)
            return ok(request.value)
        count = await call("count")
        if not is_integer(count):
            raise wrong_result("count", count, "an integer")
        return ok(count)

    def final(self) -> Iterable[Request]:
        """Return one read."""
        return [_READ]
