"""The lock workload, which checks that a lock never has two owners at the same time.

Every acquire uses a new owner name, and the system releases the lock only for its owner. A release
is therefore always safe to send, and a delayed one cannot free the lock of a later owner.

A release with an unknown outcome excuses any later grant, so it would hide a lock that a fault
destroyed. An owner therefore sends probes until one succeeds, and only then releases the lock.

Two rules keep the lock from being held forever. A client repeats a release until it gets a
response. And an acquire with an unknown outcome may take effect at any later time, so its client
remembers that owner. Whenever it finds the lock held, it tries to release one such owner.

A lock that is stuck never has two owners either. So at the end, the workload releases every owner
that may be left, and the lock must then be granted once more.
"""

import itertools
from collections import deque
from collections.abc import Collection, Iterable
from random import Random
from typing import Final, cast

from jepsen_lite.checkers.locks import NOT_HELD
from jepsen_lite.errors import Refused
from jepsen_lite.history import EventType
from jepsen_lite.workload.catalogue.base import Ask, Call, Workload, fail, ok, succeeded
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

HELD: Final = "held"
"""The error of an acquire which found that another owner held the lock."""

_PROBE: Final = Request("probe", None, {"owner": "nobody"})


class Lock(Workload):
    """Tries to acquire one lock, and releases it."""

    name = "lock"
    model = "lock"
    methods = ("acquire", "release")

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._holders: set[str] = set()
        """The owners that were granted the lock, and have no response to a release yet."""
        self._indefinite: set[str] = set()
        """The owners whose acquire may have taken effect, or may still do so."""
        self._final_owners = (f"final.{number}" for number in itertools.count(1))
        self._load_is_over = False

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator whose owners are named `c<client>.<n>`."""
        return _Contender(client)

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call `acquire` or `release`."""
        owner = cast("dict[str, str]", request.value)["owner"]
        if request.f == "acquire":
            return ok(request.value) if await self._acquire(call, owner) else fail(HELD)
        released = await succeeded(call, "release", owner)
        was_holder = owner in self._holders
        self._holders.discard(owner)
        if released or request.f == "probe":
            self._indefinite.discard(owner)
            return ok(request.value)
        if was_holder and self._load_is_over:  # Closing a client may rightly release its lock.
            return Outcome(type=EventType.INFO, error="not held after its client was closed")
        return fail(NOT_HELD)

    async def _acquire(self, call: Call, owner: str) -> bool:
        self._indefinite.add(owner)
        try:
            granted = await succeeded(call, "acquire", owner)
        except Refused:
            self._indefinite.discard(owner)
            raise
        self._indefinite.discard(owner)
        if granted:
            self._holders.add(owner)
        return granted

    def is_progress(self, request: Request, outcome: Outcome) -> bool:
        """Also count a denied acquire, because an owner may hold the lock throughout a fault."""
        return request.f != "probe" and outcome.is_response

    def probe(self) -> Request:
        """Return a release for an owner that never holds the lock. Any response is a success."""
        return _PROBE

    def final(self) -> Iterable[Request]:
        """Return a probe, which shows whether a node recovered."""
        return [_PROBE]

    async def confirm_progress(self, ask: Ask) -> str:
        """Release the owners that are left, and acquire the lock once more."""
        self._load_is_over = True
        for owner in sorted(self._holders):
            outcome = await ask(_request("release", owner))
            if owner in self._holders:
                return f"the lock could not be released after the healing ({outcome.error})"
        outcome = await ask(_request("acquire", next(self._final_owners)))
        if outcome.error == HELD:
            for owner in sorted(self._indefinite):
                if not (await ask(_request("release", owner))).is_response:
                    break
            outcome = await ask(_request("acquire", next(self._final_owners)))
        if outcome.type is EventType.OK:
            return ""
        return (
            f'the lock was not granted after the healing; an acquire ended with "{outcome.error}"'
        )


def _request(f: str, owner: str) -> Request:
    return Request(f, None, {"owner": owner})


class _Contender:
    """Generates the requests of one client."""

    def __init__(self, client: int) -> None:
        self._owners = ({"owner": f"c{client}.{number}"} for number in itertools.count(1))
        self._to_release: object = None
        self._must_probe = False
        self._indefinite: deque[object] = deque()
        """The owners whose acquire may still take effect."""

    def next(self, process: int) -> Request:  # noqa: ARG002
        if self._must_probe:
            return _PROBE
        if self._to_release is not None:
            return Request("release", None, self._to_release)
        return Request("acquire", None, next(self._owners))

    def heard(self, request: Request, outcome: Outcome) -> None:
        if request.f == "probe":
            self._must_probe = outcome.type is not EventType.OK
        elif request.f == "release":
            if outcome.type is EventType.OK and request.value in self._indefinite:
                self._indefinite.remove(request.value)
            if outcome.type is EventType.OK or outcome.error == NOT_HELD:
                self._to_release = None
        elif outcome.type is EventType.OK:
            self._to_release, self._must_probe = request.value, True
        elif outcome.type is EventType.INFO:
            self._indefinite.append(request.value)
        elif outcome.error == HELD and self._indefinite:
            self._to_release = self._indefinite[-1]
            self._indefinite.rotate()
