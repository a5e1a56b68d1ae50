"""The workload `kafka`, whose clients append to logs, poll them and commit their offsets."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from itertools import count
from random import Random
from typing import Any, Final

from jepsen_lite.checkers.kafka.logs import is_messages, is_offsets
from jepsen_lite.history import EventType
from jepsen_lite.targets.maelstrom.base import MaelstromWorkload
from jepsen_lite.targets.maelstrom.client import Result
from jepsen_lite.workload.catalogue.base import Call, is_integer, ok
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

SEND: Final = "send"
POLL: Final = "poll"
COMMIT: Final = "commit_offsets"
LIST: Final = "list_committed_offsets"

ACTIVE_KEYS: Final = 4
SENDS_PER_KEY: Final = 32
KEYS_PER_FINAL_READ: Final = 16

ASSIGN_SHARE: Final = 0.1
"""How often a client moves to the active keys, and asks where to start reading them."""

EMPTY_POLLS_MAX: Final = 30
"""How often in a row a final poll is repeated if it returns nothing and messages are missing."""
EMPTY_POLL_SECONDS: Final = 0.05

_RESULTS: Final = {
    SEND: Result("offset", "an integer", is_integer),
    POLL: Result(
        "msgs", "a map from keys to lists of [offset, message]", is_messages, is_optional=True
    ),
    LIST: Result("offsets", "a map from keys to integers", is_offsets, is_optional=True),
}


@dataclass(frozen=True, slots=True)
class _FinalPoll(Request):
    """A final poll, which follows *empty* polls that returned nothing new."""

    empty: int = 0


class Kafka(MaelstromWorkload):
    """Each key is an append-only log. Keys are numbers in strings, and messages are unique."""

    name = model = "kafka"
    converges = True

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self.active = [str(key) for key in range(self.sizes.key_count or ACTIVE_KEYS)]
        self.polled: dict[str, int] = {}
        """The highest offset that a poll has returned for each key."""
        self._sends = dict.fromkeys(self.active, 0)
        self._messages = count(1)
        self._ends: dict[str, int] = {}  # the highest known offset of each key
        self._reached: dict[str, int] = {}  # the highest that a final poll has returned

    def request(self, rolls: Random) -> Request:
        """Return a send. A key is replaced after a few sends, which keeps the polls short."""
        slot = rolls.randrange(len(self.active))
        key = self.active[slot]
        self._sends[key] += 1
        if self._sends[key] == (self.sizes.max_writes_per_key or SENDS_PER_KEY):
            self.active[slot] = str(len(self._sends))
            self._sends[self.active[slot]] = 0
        return Request(SEND, None, {"key": key, "msg": next(self._messages)})

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a client that is both a producer and a consumer."""
        return _Consumer(self, rolls)

    def is_progress(self, request: Request, outcome: Outcome) -> bool:
        """Return whether a send was acknowledged."""
        return request.f == SEND and outcome.type is EventType.OK

    async def send(self, call: Call, request: Request) -> Outcome:
        """Send the message that is named like *request*."""
        f, value = request.f, request.value
        if isinstance(request, _FinalPoll) and request.empty:
            await asyncio.sleep(EMPTY_POLL_SECONDS)
        fields = value if f == SEND else {"keys" if f == LIST else "offsets": value}
        result = await call("request", {"type": f, **fields}, _RESULTS.get(f))
        if f == COMMIT:
            return ok()
        if f == SEND:
            _raise_to(self._ends, {value["key"]: result})
            return ok(result)
        if f == POLL:
            _raise_to(self.polled, _last_offsets(result))
            _raise_to(self._ends, _last_offsets(result))
        return ok(result or {})

    def final(self) -> Iterable[Request]:
        """Return requests for the start of every log, and for its committed offset."""
        keys = list(self._sends)
        for at in range(0, len(keys), KEYS_PER_FINAL_READ):
            some = keys[at : at + KEYS_PER_FINAL_READ]
            yield _FinalPoll(POLL, None, dict.fromkeys(some, 0))
            yield Request(LIST, None, some)

    def again(self, request: Request, outcome: Outcome) -> bool | Request:
        """Return the next final poll, for the logs whose end has not been reached."""
        if not isinstance(request, _FinalPoll):
            return False
        last = _last_offsets(outcome.value)
        _raise_to(self._reached, last)
        starts, has_moved = {}, False
        for key, start in request.value.items():
            end, moves = self._ends.get(key, -1), last.get(key, start - 1) >= start
            has_moved |= moves
            if moves and last[key] < end:
                starts[key] = last[key] + 1
            elif not moves and self._reached.get(key, -1) < end:
                starts[key] = start
        empty = 0 if has_moved else request.empty + 1
        if not starts or empty > EMPTY_POLLS_MAX:
            return False
        return _FinalPoll(POLL, None, starts, empty=empty)


class _Consumer:
    """A client that sends and polls. Like Maelstrom's, it commits whatever it has polled."""

    def __init__(self, workload: Kafka, rolls: Random) -> None:
        self._workload, self._rolls = workload, rolls
        self._starts: dict[str, int] = {}
        self._uncommitted: dict[str, int] = {}

    def next(self, process: int) -> Request:  # noqa: ARG002
        if self._uncommitted:
            offsets, self._uncommitted = self._uncommitted, {}
            return Request(COMMIT, None, offsets)
        if self._rolls.random() < 0.5:
            return self._workload.request(self._rolls)
        if not self._starts or self._rolls.random() < ASSIGN_SHARE:
            return Request(LIST, None, list(self._workload.active))
        return Request(POLL, None, dict(self._starts))

    def heard(self, request: Request, outcome: Outcome) -> None:
        is_ok = outcome.type is EventType.OK
        if request.f == LIST:
            listed, polled = outcome.value if is_ok else {}, self._workload.polled
            self._starts = {
                key: max(0, min(listed.get(key) or 0, polled.get(key, 0))) for key in request.value
            }
        elif request.f == POLL and is_ok:
            last = _last_offsets(outcome.value)
            self._uncommitted = {key: last[key] for key in self._starts if key in last}
            _raise_to(self._starts, {key: at + 1 for key, at in self._uncommitted.items()})


def _last_offsets(messages: Mapping[str, Any] | None) -> dict[str, int]:
    return {key: max(at for at, _ in pairs) for key, pairs in (messages or {}).items() if pairs}


def _raise_to(highest: dict[str, int], offsets: Mapping[str, int]) -> None:
    for key, offset in offsets.items():
        highest[key] = max(offset, highest.get(key, offset))
