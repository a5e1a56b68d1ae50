"""The clients of a simulation, and the history that they record.

A client without a session never resends a write whose outcome is unknown. A client with a session
retries it. Some clients only read, always from the same node, and the others follow hints to the
leader. A request may arrive late, even after its client has given up, and a response may be lost.
"""

from __future__ import annotations

from functools import partial
from random import Random

from huffleraft.core import NodeId
from huffleraft.node.kv.commands import encode_command
from huffleraft.node.kv.results import decode_result
from huffleraft.node.machine.commands import Register, SessionStamp
from huffleraft.node.machine.results import Registered
from jepsen_lite.history import Event, EventType
from tests.verification.core_simulator.conditions import ELECTION_MAX, Conditions
from tests.verification.core_simulator.operations import (
    DOUBT,
    HOT_KEYS,
    Heard,
    Mixer,
    Operation,
    heard,
)
from tests.verification.core_simulator.requests import PendingRequests, Request
from tests.verification.timeline import Timeline

PATIENCE = 250
"""How long a client waits for one response, in milliseconds."""
TRIES = 5
"""The maximum number of attempts at one operation."""


class Clients:
    """The state that all clients share, including the history."""

    def __init__(
        self, conditions: Conditions, timeline: Timeline, dice: Random, requests: PendingRequests
    ) -> None:
        self.conditions, self.timeline, self.dice, self.requests = (
            conditions,
            timeline,
            dice,
            requests,
        )
        self.nodes: list[NodeId] = []
        self.events: list[Event] = []
        self.keys: dict[str, None] = dict.fromkeys(HOT_KEYS)
        self.at_work = True
        self._processes = 0

    def come(self, nodes: list[NodeId]) -> None:
        """Start one reader for each of *nodes*, and other clients that may use any node."""
        self.nodes = nodes
        for place, node in enumerate(nodes):
            Client(self, pinned=node)
            Client(self, with_session=place % 2 == 0)
        Client(self, with_session=True)
        Client(self)

    def new_process(self) -> int:
        """Return an unused process id, which identifies a client in the history."""
        self._processes += 1
        return self._processes

    def record(
        self, process: int, kind: EventType, operation: Operation, end: Heard = DOUBT
    ) -> None:
        """Record the invocation or the completion of *operation*."""
        was_read = operation.f == "read" and kind is EventType.OK
        extra = {} if end.version is None else {"version": end.version}
        self.keys[operation.key] = None
        self.events.append(
            Event(
                process=process,
                type=kind,
                f=operation.f,
                key=operation.key,
                value=end.value if was_read else operation.value,
                time=self.timeline.now * 1_000_000,
                error=end.error,
                observed=end.observed,
                extra=extra,
            )
        )


class Client:
    """A client, which runs one operation at a time."""

    def __init__(
        self, clients: Clients, *, pinned: NodeId | None = None, with_session: bool = False
    ) -> None:
        self.clients, self.pinned, self.with_session = clients, pinned, with_session
        self.dice = clients.dice
        self.process = clients.new_process()
        self.mixer = Mixer(clients.dice)
        self.number = 0
        self.session: int | None = None
        self.sequence = 0
        self.target = pinned or self.dice.choice(clients.nodes)
        self.operation: Operation | None = None
        self.attempt = 0
        self.tries = 0
        self.doubtful = False
        self._think()

    def _think(self) -> None:
        wait = self.dice.randint(1, 2 * self.clients.conditions.think)
        self.clients.timeline.after(wait, self._begin)

    def _begin(self) -> None:
        if not self.clients.at_work:
            return
        self.tries, self.doubtful = 0, False
        if self.with_session and self.session is None:
            self._send()
            return
        self.number += 1
        if self.pinned:
            self.want(Operation("read", self.dice.choice(HOT_KEYS)))
        else:
            self.want(self.mixer.next(self.process, self.number))

    def want(self, operation: Operation) -> None:
        """Invoke *operation*, and retry it until its outcome is known or the client gives up."""
        self.operation = operation
        if operation.f != "read":
            self.sequence += 1
        self.clients.record(self.process, EventType.INVOKE, operation)
        self._send()

    # Attempts.

    def _send(self) -> None:
        self.attempt += 1
        self.tries += 1
        attempt = self.attempt
        request = Request(
            self._command(),
            self.operation.key if self.operation else "",
            self.clients.conditions.limits.lease and self._odds(2),
            partial(self._answer_sets_out, attempt),
        )
        late = PATIENCE * 2 if self._odds(20) else 5
        arrival = partial(self.clients.requests.take_in, self.target, request)
        self.clients.timeline.after(self.dice.randint(0, late), arrival)
        self.clients.timeline.after(PATIENCE, partial(self._hear, attempt, DOUBT))

    def _command(self) -> bytes | None:
        if self.operation is None:
            return encode_command(Register())
        if self.operation.f == "read":
            return None
        stamp = SessionStamp(self.session, self.sequence) if self.session else None
        return self.operation.command(stamp)

    def _odds(self, one_in: int) -> bool:
        return self.dice.randrange(one_in) == 0

    def _answer_sets_out(self, attempt: int, answer: bytes | Heard) -> None:
        if not self._odds(20):  # else it is lost
            wait = self.dice.randint(0, 5)
            self.clients.timeline.after(wait, partial(self._hear, attempt, answer))

    def _hear(self, attempt: int, answer: bytes | Heard) -> None:
        if attempt != self.attempt:
            return  # the client has given up on this attempt
        self.attempt += 1
        if self.operation is None:
            self._hear_of_session(answer)
            return
        end = heard(answer) if isinstance(answer, bytes) else answer
        if end.type is EventType.OK or end.error is not None:
            self._end(end.type, end)
            return
        self.doubtful = self.doubtful or end.type is EventType.INFO
        may_repeat = not self.doubtful or self.operation.f == "read" or self.session is not None
        if may_repeat and self.tries < TRIES:
            self._turn_to(end.leader)
            self.clients.timeline.after(self.dice.randint(1, ELECTION_MAX // 3), self._send)
        else:
            self._end(EventType.INFO if self.doubtful else EventType.FAIL, end)

    def _hear_of_session(self, answer: bytes | Heard) -> None:
        result = decode_result(answer) if isinstance(answer, bytes) else None
        if isinstance(result, Registered):
            self.session, self.sequence = result.session, 0
        else:
            self._turn_to(None if isinstance(answer, bytes) else answer.leader)
        self._think()

    def _turn_to(self, leader: NodeId | None) -> None:
        if self.pinned is None:
            self.target = leader or self.dice.choice(self.clients.nodes)

    def _end(self, kind: EventType, end: Heard) -> None:
        assert self.operation is not None, "what has ended was wanted"
        self.clients.record(self.process, kind, self.operation, end)
        self.mixer.saw(self.operation, end)
        self.operation = None
        if kind is EventType.INFO:
            self.process = self.clients.new_process()
            if self._odds(3):
                self.session = None  # like a client that has restarted
        self._think()
