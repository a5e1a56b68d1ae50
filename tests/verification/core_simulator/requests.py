"""Passes the clients' requests to the nodes, and the replies back.

Requests that reach a node in the same loop iteration are batched into one event. A command returns
the result of its entry, and a read returns the state at the moment when it is served.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import TypeAlias

from huffleraft.core import (
    ClientRequested,
    Committed,
    NodeId,
    ReadReady,
    ReadRequested,
    Ref,
    Rejected,
    Reply,
)
from huffleraft.node.ports import Row
from jepsen_lite.history import EventType
from tests.verification.core_simulator.cluster import SimulatedCluster
from tests.verification.core_simulator.operations import DOUBT, Heard
from tests.verification.timeline import Timeline

Answer: TypeAlias = Callable[[bytes | Heard], None]
"""A callback that gets the result of a command, or any other outcome of a request."""

NOWHERE = Heard(EventType.FAIL)
"""The outcome of a request to a node that is down, which definitely had no effect."""


@dataclass(frozen=True, slots=True)
class Request:
    """A command, or a read of *key* if there is no command, with the callback for its outcome."""

    command: bytes | None
    key: str
    lease: bool
    answer: Answer


class PendingRequests:
    """Submits requests to the nodes and routes their replies. Set `cluster` before use."""

    cluster: SimulatedCluster

    def __init__(self, timeline: Timeline, dice: Random) -> None:
        self._timeline, self._dice = timeline, dice
        self._turns: dict[tuple[NodeId, int], list[Request]] = {}
        self._requests: dict[Ref, Request] = {}

    def take_in(self, node: NodeId, request: Request) -> None:
        """Queue *request* for the next loop iteration of *node*."""
        one = self.cluster.nodes[node]
        if one.server is None:
            request.answer(NOWHERE)
            return
        turn = self._turns.setdefault((node, one.boot), [])
        if not turn:
            wait = self._dice.randint(0, 3)
            self._timeline.after(wait, partial(self._turn, node, one.boot))
        turn.append(request)

    def _turn(self, node: NodeId, boot: int) -> None:
        wait = self.cluster.paused.get(node, 0) - self._timeline.now
        if wait > 0:
            self._timeline.after(wait, partial(self._turn, node, boot))
            return
        waiting = self._turns.pop((node, boot))
        commands = [self._named(one) for one in waiting if one.command is not None]
        reads = [self._named(one) for one in waiting if one.command is None]
        if commands:
            offered = tuple((ref, one.command or b"") for ref, one in commands)
            self._ask(node, boot, [ref for ref, _ in commands], ClientRequested(offered))
        for lease in (False, True):
            refs = tuple(ref for ref, one in reads if one.lease is lease)
            if refs:
                self._ask(node, boot, list(refs), ReadRequested(refs, lease))

    def _named(self, request: Request) -> tuple[Ref, Request]:
        ref = self.cluster.new_ref()
        self._requests[ref] = request
        return ref, request

    def _ask(
        self, node: NodeId, boot: int, refs: list[Ref], event: ClientRequested | ReadRequested
    ) -> None:
        if self.cluster.nodes[node].boot == boot:  # else it was forgotten in a crash
            self.cluster.ask(node, refs, event)

    def answered(self, node: NodeId, reply: Reply | ReadReady) -> None:
        """Pass a reply from *node* on to its client."""
        request = self._requests.pop(reply.ref, None)
        if request is None:
            return  # the request came from a fault, which ignores the reply
        machine = self.cluster.machines[node]
        match reply:
            case ReadReady():
                request.answer(_seen(machine.rows.get(request.key)))
            case Reply(outcome=Committed(index=index)):
                request.answer(machine.results[index])
            case Reply(outcome=Rejected(leader=leader)):
                request.answer(Heard(EventType.FAIL, leader=leader))
            case _:
                request.answer(DOUBT)


def _seen(row: Row | None) -> Heard:
    if row is None:
        return Heard(EventType.OK)
    return Heard(EventType.OK, row.value.decode(), version=row.version)
