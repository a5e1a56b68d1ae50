"""Generators for the shared keys, on which clients use transactions, locks and watches.

Every operation that changes a key also writes a unique value. The checker can therefore trace each
change to its operation, even if the client never got a response.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, Final, cast

import msgspec

from huffleraft.node.kv.transactions import Add, Compare, Delete, End, Get, Put, Step, Transaction
from jepsen_lite.history import EventType
from jepsen_lite.support.values import Value
from jepsen_lite.targets.huffleraft.shared_keys.leases import LOCK
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator
from jepsen_lite.workload.recorder import SHARED

KEYS: Final = tuple(f"{SHARED}{number}" for number in range(1, 4))
SUM: Final = f"{SHARED}sum"
"""The key of a counter that transactions add to."""

LOCKS: Final = tuple(f"{LOCK}{number}" for number in range(1, 4))

LEASE_SECONDS: Final = 3
"""The TTL of a lock's lease: the lock is freed if its holder does not renew it for this long."""

_SHARES: Final = {"swap": 40, "look": 10, "remove": 10, "read": 20, "write": 10, "cas": 10}
"""The percentage of each kind of operation that a `Transactor` generates."""

_HOLDERS_SHARES: Final = {"renew": 60, "write": 35, "give back": 2, "write, and be silent": 3}
"""The mix of operations, in percent, for a lock holder that is still renewing its lease."""

_SILENT_SHARES: Final = {"write": 40, "write as long as the lease": 60}
"""The mix of operations, in percent, for a lock holder that has stopped renewing its lease."""


def _transaction(
    key: str, then: Sequence[Step], when: Sequence[Compare] = (), otherwise: Sequence[Step] = ()
) -> Request:
    asked = Transaction(tuple(when), tuple(then), tuple(otherwise))
    return Request("transaction", key, msgspec.to_builtins(asked))


def _response_body(outcome: Outcome) -> dict[str, Any]:
    """Return the body of the API response in *outcome*, or an empty dict if there is none."""
    return cast("dict[str, Any]", outcome.told or {})


class Transactor:
    """Generates requests on the shared keys: multi-key transactions, reads, writes and cas.

    A conditional operation expects its key to hold the value that this generator saw last.
    """

    def __init__(self, rolls: Random) -> None:
        self._rolls = rolls
        self._seen: dict[str, Value] = {}
        self._left: Value = None
        """The value that the key will hold if the request in flight succeeds."""
        self._number = 0

    def next(self, process: int) -> Request:
        """Return a random request. The process id *process* makes its value unique."""
        self._number += 1
        value = self._left = f"{process}.{self._number}"
        first, second, third = self._rolls.sample(KEYS, 3)
        every: list[Step] = [Get(first), Get(second), Get(SUM)]
        match self._rolls.choices(tuple(_SHARES), tuple(_SHARES.values()))[0]:
            case "swap":
                was = _has(first, self._seen.get(first))
                put: list[Step] = [
                    Put(first, value.encode()),
                    Put(second, value.encode()),
                    Delete(third),
                ]
                add = Add(SUM, self._rolls.randint(-9, 9))
                return _transaction(first, [*put[: self._rolls.randint(1, 3)], add], [was], every)
            case "look":
                self._left = None
                return _transaction(first, every)
            case "remove":
                self._left = None
                return _transaction(first, [Delete(first), Put(second, value.encode())])
            case "cas":
                return Request("cas", first, (self._seen.get(first), value))
            case kind:
                return Request(kind, first, value if kind == "write" else None)

    def heard(self, request: Request, outcome: Outcome) -> None:
        """Remember the key's value, if *outcome* reveals it, for use in a later condition."""
        if outcome.observed is not None:
            self._seen[request.key] = outcome.observed.value
        elif outcome.type is not EventType.OK:
            return
        elif request.f == "transaction":
            body = _response_body(outcome)
            left = self._left if body["succeeded"] else None
            keys = body["steps"][0].get("keys")
            self._seen[request.key] = b64decode(keys[0]["value"]).decode() if keys else left
        else:
            self._seen[request.key] = outcome.value if request.f == "read" else self._left


def _has(key: str, value: Value) -> Compare:
    """Return a transaction condition that *key* holds *value*, or is absent if *value* is None."""
    return Compare(key, of="created") if value is None else Compare(key, to=str(value).encode())


class Holder:
    """Generates the requests of a client that acquires a lock and writes while holding it.

    The client eventually releases the lock or stops renewing its lease. If it stops renewing, it
    keeps writing until it learns that the lease has expired, as a client would after a long pause.
    *shares* gives the relative frequency of each operation while the client is still renewing.
    """

    def __init__(
        self,
        rolls: Random,
        locks: Sequence[str] = LOCKS,
        shares: Mapping[str, int] = _HOLDERS_SHARES,
    ) -> None:
        self._rolls = rolls
        self._locks = locks
        self._shares = shares
        self._number = 0
        self._lock = locks[0]
        self.held: tuple[int, int] | None = None
        """The fencing token and the lease id of the lock that is held, or None."""
        self._is_silent = False
        self._kind = ""

    def next(self, process: int) -> Request:
        """Return a request to renew, use or release the held lock, or else to acquire a lock."""
        self._number += 1
        value = f"{process}.{self._number}".encode()
        if self.held is None:
            self._lock = self._rolls.choice(self._locks)
            free = Compare(self._lock, of="created")
            take = Put(self._lock, value, ttl=LEASE_SECONDS)
            return _transaction(self._lock, [take], [free], [Get(self._lock)])
        number, lease = self.held
        # Only the lock's holder writes this key.
        guarded = self._lock.replace(LOCK, f"{SHARED}guarded/")
        shares = _SILENT_SHARES if self._is_silent else self._shares
        self._kind = self._rolls.choices(tuple(shares), tuple(shares.values()))[0]
        write: list[Step] = [Put(guarded, value)]
        still = [Compare(self._lock, of="created", to=number)]
        match self._kind:
            case "renew":
                return Request("renew", self._lock, lease)
            case "give back":
                return _transaction(self._lock, [*write, End(lease)], still)
            case "write as long as the lease":
                return _transaction(self._lock, [Put(guarded, value, lease=lease)])
            case _:
                self._is_silent |= self._kind == "write, and be silent"
                return _transaction(self._lock, write, still)

    def heard(self, request: Request, outcome: Outcome) -> None:
        """Update `held` if *outcome* shows that the lock was acquired, released or lost."""
        body = _response_body(outcome)
        if outcome.type is not EventType.OK:
            if outcome.error in {"lease-over", "transaction-refused"}:
                self.held = None
        elif request.f == "renew":
            return
        elif self.held is None:
            if body["succeeded"]:
                made = body["steps"][0]["keys"][0]
                self.held, self._is_silent = (made["created"], made["lease"]), False
        elif not self._is_silent and (self._kind == "give back" or not body["succeeded"]):
            self.held = None


class Watcher:
    """Generates watches of the shared keys.

    Each watch resumes after the last log index seen, even if another node served the last watch.
    """

    def __init__(self) -> None:
        self.after = 0

    def next(self, process: int) -> Request:  # noqa: ARG002  # Only writes need the process id.
        """Return a request for the changes after the last log index seen."""
        return Request("watch", SHARED, self.after)

    # Required by `Generator`.
    def heard(self, request: Request, outcome: Outcome) -> None:  # noqa: ARG002
        """Choose where the next watch starts, based on *outcome*.

        Normally it starts after the index in the response. If the requested changes have been
        discarded, it starts at the oldest change that is still available.
        """
        body = _response_body(outcome)
        if outcome.type is EventType.OK:
            self.after = body["index"]
        elif outcome.error == "history-gone":
            self.after = body["first"] - 1


class SharedKeys:
    """Generates a random mix of the requests of a `Transactor`, a `Holder` and a `Watcher`."""

    def __init__(self, rolls: Random) -> None:
        self._rolls = rolls
        self._holder = Holder(rolls)
        self._all: tuple[Generator, ...] = (Transactor(rolls), self._holder, Watcher())
        self._asking: Generator = self._holder

    def next(self, process: int) -> Request:
        """Return the next request of a randomly chosen generator."""
        # While a lock is held, pick the `Holder` more often, so that it renews the lease in time.
        shares = (2, 2, 1) if self._holder.held is None else (1, 6, 1)
        self._asking = self._rolls.choices(self._all, shares)[0]
        return self._asking.next(process)

    def heard(self, request: Request, outcome: Outcome) -> None:
        """Pass *outcome* to the generator that produced *request*."""
        self._asking.heard(request, outcome)
