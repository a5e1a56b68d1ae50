"""The register workload for caches, and for other systems whose reads may lag."""

from collections.abc import Collection, Iterable
from random import Random
from typing import Final

from jepsen_lite.history import EventType
from jepsen_lite.workload.catalogue.base import Call, Repeat, Workload, ok
from jepsen_lite.workload.catalogue.register import read_string
from jepsen_lite.workload.catalogue.rotation import Rotation
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

ACTIVE_KEYS: Final = 4
WRITES_PER_KEY: Final = 3
"""Each write can repair a stale copy of its key, so a key gets only a few."""

RECENT_KEYS: Final = 2 * ACTIVE_KEYS
"""How many of the newest keys the readers use. About half of them have retired."""

WRITE_SHARE: Final = 0.4
"""How often a client's read is followed by a write."""

_PREFIX: Final = "item/"


class EventualRegister(Workload):
    """Writes each key a few times while it is being read, to find caches that stay stale."""

    name = model = "eventual-register"
    methods = ("read", "write")
    final_only_reads = True

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._keys = Rotation(ACTIVE_KEYS, WRITES_PER_KEY)
        self._written: set[int] = set()

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator of reads and writes, in an order that suits a sweep's trials.

        A trial takes a request that follows one of another kind. A write after a read therefore
        replaces a value, which may be cached. A read after a write has the same key, so that it
        misses the cache. New keys get their first values right after other writes.
        """
        keys = self._keys
        just_written: int | None = None

        def choose() -> Request:
            filled = [slot for slot, key in enumerate(keys.active) if key in self._written]
            empty = [slot for slot in range(ACTIVE_KEYS) if slot not in filled]
            if just_written is not None:
                return _write(*keys.write(rolls.choice(empty))) if empty else _read(just_written)
            if rolls.random() < WRITE_SHARE:
                return _write(*keys.write(rolls.choice(filled or empty)))
            return _read(rolls.choice(keys.active))

        def note(request: Request, outcome: Outcome) -> None:
            nonlocal just_written
            key, just_written = int(str(request.key).removeprefix(_PREFIX)), None
            if request.f == "write" and outcome.type is EventType.OK:
                self._written.add(just_written := key)
            elif request.f == "write" and outcome.type is EventType.FAIL:
                keys.refund(key)  # One with an unknown outcome counts: it may leave a stale copy.

        return Repeat(choose, note)

    def reader(self, rolls: Random) -> Generator:
        """Return a generator of reads of the newest keys, which keeps them in the caches."""
        return Repeat(lambda: _read(rolls.choice(self._keys.used[-RECENT_KEYS:])))

    def read_back(self, request: Request) -> Request | None:
        """Return a read of the key of a write."""
        return Request("read", request.key) if request.f == "write" else None

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call `read` or `write`."""
        if request.f == "read":
            return ok(await read_string(call, request))
        await call("write", request.key, request.value)
        return ok(request.value)

    def probe(self) -> Request:
        """Return a read."""
        return _read(0)

    def final(self) -> Iterable[Request]:
        """Return a read of every key."""
        return [_read(key) for key in self._keys.used]


def _read(key: int) -> Request:
    return Request("read", f"{_PREFIX}{key}")


def _write(key: int, version: int) -> Request:
    return Request("write", f"{_PREFIX}{key}", f"v{key}.{version}")
