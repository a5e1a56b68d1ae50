"""Maelstrom's workloads. They send its requests, and are checked by the catalogue's models."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from itertools import count
from pkgutil import resolve_name
from random import Random
from typing import Any, ClassVar, Final

from jepsen_lite.checkers.echo import ERROR_RESPONSE
from jepsen_lite.history import MISMATCH, EventType
from jepsen_lite.shipped import MAELSTROM_WORKLOAD_CLASSES
from jepsen_lite.targets.maelstrom.base import MaelstromWorkload
from jepsen_lite.targets.maelstrom.client import DefiniteError, IndefiniteError, Result
from jepsen_lite.targets.maelstrom.options import Sizes
from jepsen_lite.targets.maelstrom.protocol import Code
from jepsen_lite.workload.catalogue.base import Call, Cautious, Repeat, fail, is_integer, ok
from jepsen_lite.workload.catalogue.list_append import ListAppend, completes
from jepsen_lite.workload.catalogue.rotation import Rotation
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

_READ: Final = Request("read", None)

ACTIVE_KEYS: Final = 2
WRITES_PER_KEY: Final = 32

WRITE_ONCE_SHARE: Final = 0.1
"""The share of transactions on registers that write a new key, where nothing can hide a loss."""


class Echo(MaelstromWorkload):
    """Each response must repeat the text of its request."""

    name = model = "echo"

    def request(self, rolls: Random) -> Request:
        """Return a request with a random text."""
        return Request("echo", None, f"Please echo {rolls.randrange(128)}")

    async def send(self, call: Call, request: Request) -> Outcome:
        """Send `echo`."""
        result = Result("echo", "the request's text", lambda text: text is not None)
        try:
            return ok(await call("request", {"type": "echo", "echo": request.value}, result))
        except (DefiniteError, IndefiniteError) as error:
            return fail(f"{ERROR_RESPONSE}{error}")


class UniqueIds(MaelstromWorkload):
    """No two responses may contain the same ID, which may be any JSON value."""

    name = model = "unique-ids"

    def request(self, rolls: Random) -> Request:  # noqa: ARG002
        """Return a request for an ID."""
        return Request("generate", None)

    async def send(self, call: Call, request: Request) -> Outcome:  # noqa: ARG002
        """Send `generate`."""
        result = Result("id", "any value except null", lambda value: value is not None)
        return ok(await call("request", {"type": "generate"}, result))


def _is_integers(values: object) -> bool:
    """Accept a list of integers. Also accept null, because Go encodes an empty slice that way."""
    return values is None or (isinstance(values, list) and set(map(type, values)) <= {int})


class GSet(MaelstromWorkload):
    """Every acknowledged element must reach every node in the end."""

    name = "g-set"
    model = "set-full"
    options: ClassVar[Mapping[str, object]] = {"strict": True}
    converges = True
    add_type, add_field, read_field = "add", "element", "value"

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._elements = count()

    def request(self, rolls: Random) -> Request:
        """Return a read or an add of a new element, with equal probability."""
        return _READ if rolls.random() < 0.5 else Request("add", None, next(self._elements))

    async def send(self, call: Call, request: Request) -> Outcome:
        """Add an element, or read the set. Like Maelstrom, ignore duplicates in a response."""
        if request.f == "add":
            await call("request", {"type": self.add_type, self.add_field: request.value})
            return ok(request.value)
        result = Result(self.read_field, "a list of integers", _is_integers)
        return ok(sorted(set(await call("request", {"type": "read"}, result) or ())))

    def final(self) -> Iterable[Request]:
        """Return one read."""
        return [_READ]


class Broadcast(GSet):
    """The same as `GSet`, with other names. The history records a broadcast as an `add`."""

    name = "broadcast"
    add_type, add_field, read_field = "broadcast", "message", "messages"


class GCounter(MaelstromWorkload):
    """The final read at every node must return the sum of the adds."""

    name = "g-counter"
    model = "eventual-counter"
    converges = True
    deltas = range(5)

    def request(self, rolls: Random) -> Request:
        """Return a read or an add, with equal probability."""
        return _READ if rolls.random() < 0.5 else Request("add", None, rolls.choice(self.deltas))

    def generator(self, rolls: Random, client: int) -> Generator:
        """Return a generator that adds 0 while its node does not respond, which hides no loss."""
        return Cautious(super().generator(rolls, client), lambda: Request("add", None, 0))

    async def send(self, call: Call, request: Request) -> Outcome:
        """Send `add` or `read`."""
        if request.f == "add":
            await call("request", {"type": "add", "delta": request.value})
            return ok(request.value)
        return ok(
            await call("request", {"type": "read"}, Result("value", "an integer", is_integer))
        )

    def final(self) -> Iterable[Request]:
        """Return one read."""
        return [_READ]


class PnCounter(GCounter):
    """The same as `GCounter`, but an add may be negative."""

    name = "pn-counter"
    deltas = range(-5, 5)


class LinKv(MaelstromWorkload):
    """Reads, writes and compare-and-sets of integer keys must be linearizable.

    Each value is written to a key only once, so that a read identifies its write. A key is replaced
    after a few writes, which keeps the values small and the check fast.
    """

    name = "lin-kv"
    model = "kv"
    may_have_leader = True

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._rotation = Rotation(ACTIVE_KEYS, WRITES_PER_KEY)
        self._last_seen: dict[int, int] = {}

    def request(self, rolls: Random) -> Request:
        """Return a random request. A cas usually expects the value that was seen last."""
        slot, f = rolls.randrange(ACTIVE_KEYS), rolls.choice(("read", "read", "write", "cas"))
        if f == "read":
            return Request(f, self._rotation.active[slot])
        key, value = self._rotation.write(slot)
        if f == "write":
            return Request(f, key, value)
        old = self._last_seen.get(key, 0) if rolls.random() < 0.75 else rolls.randrange(value)
        return Request(f, key, (old, value))

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator whose refused writes do not use up keys.

        Those with an unknown outcome do, because many of them on one key make the check slow.
        """
        return Repeat(lambda: self.request(rolls), self._refund)

    def _refund(self, request: Request, outcome: Outcome) -> None:
        if request.f != "read" and outcome.type is EventType.FAIL and not outcome.is_response:
            self._rotation.refund(request.key)

    def read_back(self, request: Request) -> Request | None:
        """Return a read of the key of a write or a cas."""
        return None if request.f == "read" else Request("read", request.key)

    async def send(self, call: Call, request: Request) -> Outcome:
        """Send `read`, `write` or `cas`. Errors 20 and 22 are results that the model checks."""
        body, result, value = {"type": request.f, "key": request.key}, None, request.value
        if request.f == "read":
            result = Result("value", "an integer", lambda read: read is None or is_integer(read))
        elif request.f == "write":
            body["value"] = value
        else:
            body["from"], body["to"] = _, value = request.pair()
        try:
            read = await call("request", body, result)
        except DefiniteError as error:
            is_absent = error.code is Code.KEY_DOES_NOT_EXIST
            if request.f == "read" and is_absent:
                return ok(None)
            if request.f == "cas" and (is_absent or error.code is Code.PRECONDITION_FAILED):
                return fail(MISMATCH)
            raise
        self._last_seen[request.key] = (read if result else value) or 0
        return ok(read if result else request.value)

    def probe(self) -> Request:
        """Return a read."""
        return Request("read", 0)

    def final(self) -> Iterable[Request]:
        """Return a read of every key."""
        return [Request("read", key) for key in self._rotation.used]


class _Transactions(ListAppend):
    def __init__(self, sizes: Sizes) -> None:
        self._active_keys = sizes.key_count or self._active_keys
        self._steps_max = sizes.max_txn_length or self._steps_max
        self._appends_per_key = sizes.max_writes_per_key or self._appends_per_key
        super().__init__()


class _RegisterTransactions(_Transactions):
    def request(self, rolls: Random) -> Request:
        if rolls.random() < WRITE_ONCE_SHARE:
            return Request("txn", None, [["w", self._rotation.new_key(), 1]])
        steps = super().request(rolls).value
        return Request("txn", None, [["r" if f == "r" else "w", *rest] for f, *rest in steps])


class TxnListAppend(MaelstromWorkload):
    """The catalogue's transactions of reads and appends."""

    name = "txn-list-append"
    model = "list-append"
    may_have_leader = True
    _source: ClassVar[type[_Transactions]] = _Transactions

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._transactions = self._source(self.sizes)

    def request(self, rolls: Random) -> Request:
        """Return a random transaction."""
        return self._transactions.request(rolls)

    def generator(self, rolls: Random, client: int) -> Generator:
        """Return a generator of random transactions."""
        return self._transactions.generator(rolls, client)

    def read_back(self, request: Request) -> Request | None:
        """Return a transaction that reads the keys which *request* writes."""
        return self._transactions.read_back(request)

    async def send(self, call: Call, request: Request) -> Outcome:
        """Send `txn`. An abort because of a conflict counts as a handled request."""

        def is_valid(steps: object) -> bool:
            return (
                isinstance(steps, list)
                and len(steps) == len(request.value)
                and all(map(self.completes, request.value, steps))
            )

        expected = "the request's steps, with the reads filled in (null for a missing key)"
        result = Result("txn", expected, is_valid)
        try:
            return ok(await call("request", {"type": "txn", "txn": request.value}, result))
        except DefiniteError as error:
            if error.code is Code.TXN_CONFLICT:
                return fail(str(error))
            raise

    def completes(self, step: list[Any], returned: object) -> bool:
        """Return whether *returned* is a valid result of *step*."""
        return completes(step, returned)

    def probe(self) -> Request:
        """Return a transaction that reads one key."""
        return self._transactions.probe()

    def final(self) -> Iterable[Request]:
        """Return transactions that read every key."""
        return self._transactions.final()


class TxnRwRegister(TxnListAppend):
    """The same transactions, with a write in place of each append."""

    name = "txn-rw-register"
    model = "rw-register"
    _source = _RegisterTransactions

    def completes(self, step: list[Any], returned: object) -> bool:
        """Return whether *returned* is a valid result of *step*."""
        match returned:
            case ["r", key, int()]:
                return step == ["r", key, None]
            case _:
                return step == returned


WORKLOADS: Final[Mapping[str, type[MaelstromWorkload]]] = {
    name: resolve_name(path) for name, path in MAELSTROM_WORKLOAD_CLASSES.items()
}
