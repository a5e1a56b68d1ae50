"""The set workloads, which add unique integers to one set and check that none disappears."""

import itertools
from collections.abc import Collection, Iterable, Mapping
from random import Random
from typing import ClassVar

from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.catalogue.base import Call, Repeat, Workload, is_integer, ok, wrong_result
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

_READ = Request("read", None)


class Set(Workload):
    """Adds elements during the faults, and reads the set at every node afterwards."""

    name = "set"
    model = "set"
    options: ClassVar[Mapping[str, object]] = {"strict": True}
    methods = ("add", "elements")
    final_only_reads = True

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._elements = itertools.count()
        self._acknowledged: set[object] = set()

    def request(self, rolls: Random) -> Request:  # noqa: ARG002
        """Return an add of a new element."""
        return Request("add", None, next(self._elements))

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call `add` or `elements`."""
        if request.f == "add":
            await call("add", request.value)
            self._acknowledged.update(filter(is_integer, [request.value]))
            return ok(request.value)
        result = await call("elements")
        if isinstance(result, Iterable) and not isinstance(result, str | bytes):
            elements = result = list(result)
            if all(map(is_integer, elements)):
                return ok(sorted(elements))
        raise wrong_result("elements", result, "a collection of integers")

    async def backlog(self, call: Call) -> Backlog | None:
        """Return the acknowledged elements that are not in the set yet. Workers may add them."""
        if not (acknowledged := frozenset(self._acknowledged)):
            return None
        elements = (await self.perform(call, _READ)).value
        if not isinstance(elements, list):  # A subclass may read in another way.
            return None
        return Backlog(acknowledged.difference(elements), len(elements))

    def final(self) -> Iterable[Request]:
        """Return one read."""
        return [_READ]


class SetFull(Set):
    """Also reads the set during the faults, and requires every read to be up to date."""

    name = "set-full"
    model = "set-full"
    options: ClassVar[Mapping[str, object]] = {"linearizable": True, "strict": True}
    final_only_reads = True

    def reader(self, rolls: Random) -> Generator:  # noqa: ARG002
        """Return a generator of reads."""
        return Repeat(lambda: _READ)
