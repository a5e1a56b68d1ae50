"""Simulated time, in which timers expire and messages arrive."""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable, Collection, Iterable
from typing import Any, Final

from huffleraft.lab.interface import (
    MESSAGES,
    AppendEntriesResponse,
    RequestVote,
    RequestVoteResponse,
)
from huffleraft.lab.links import Packet
from huffleraft.lab.world import Action, ActionKind, Step, World

LATENCY_MS: Final = (1.0, 10.0)
"""The shortest and the longest time that a message takes, unless a fault holds it back."""

STABLE_MS: Final = 2_000

_RESPONSES: Final = (RequestVoteResponse, AppendEntriesResponse)


class Clock:
    """Takes the steps of *world* in the order of time.

    *route* returns each packet's delays, and *follow* is called after each step.
    """

    def __init__(
        self,
        world: World,
        route: Callable[[Packet], Iterable[float]],
        follow: Callable[[Step], None] = lambda _: None,
    ) -> None:
        self.world, self.now, self.longest_timer = world, 0.0, 0.0
        self.stable_ms: float = STABLE_MS
        """A time within which any election timeout expires, even one that is counted in ticks."""
        self.stopped: Collection[int] = ()
        """The nodes that take no more steps."""
        self.dozing: Collection[int] = ()
        """The nodes whose clocks run only while they owe a response. Their campaigns are lost."""
        self._owing: set[int] = set()
        """The nodes that have sent nothing since a request. They may wait for a disk or a tick."""
        self._route, self._follow = route, follow
        self._queue: list[tuple[float, int, int, str | Packet]] = []
        self._order = itertools.count()
        self._latest: dict[tuple[int, str], int] = {}
        self._last_arrival: dict[tuple[int, int], float] = {}
        self._numbers = itertools.count(
            1 + max((one.action.number for one in world.steps), default=0)
        )
        for node, timers in world.timers.items():
            for name, milliseconds in sorted(timers.items()):
                self._set_timer(node, name, milliseconds)

    def take(self, kind: ActionKind, node: int, timer: str = "", **details: Any) -> Step:
        """Take a step now, and schedule its timers and packets."""
        step = self.world.take(Action(next(self._numbers), kind, node, timer, **details))
        step.time = self.now
        if step.packets or kind == "start":
            self._owing.discard(node)
        elif (got := step.action.packet) and not isinstance(got.message, _RESPONSES):
            self._owing.add(node)
        timers = {
            one.arguments[0]: one.arguments[1] for one in step.effects if one.method == "set_timer"
        }
        for name in sorted(timers):
            self._set_timer(node, name, timers[name])
        if not (timer and node in self.dozing and self.is_campaign(step)):
            for sent in step.packets:
                for delay in self._route(sent):
                    self._send(sent, self.now + delay)
        self._follow(step)
        return step

    def advance(self) -> Step | None:
        """Take the next step that is due, or return None if nothing will ever happen again."""
        give_up = self.now + 2 * self.longest_timer
        while self._queue:
            self.now, order, node, what = heapq.heappop(self._queue)
            if node in self.stopped:
                continue
            if isinstance(what, Packet):
                return self.take("deliver", node, packet=what)
            if self._latest[node, what] != order or what not in self.world.timers[node]:
                continue
            if node not in self.dozing or node in self._owing:
                return self.take("timeout", node, what)
            self._set_timer(node, what, self.world.timers[node][what])
            if self.now > give_up:
                break
        return None

    def is_campaign(self, step: Step) -> bool:
        """Return whether a timer made a server ask its voters for votes, or perhaps PreVotes."""
        if not (step.action.timer and step.packets):
            return False
        asked = {
            one.to
            for one in step.packets
            if isinstance(one.message, RequestVote) or not isinstance(one.message, MESSAGES)
        }
        return bool(asked) and step.voters[-1].members <= {*asked, step.action.node}

    def _send(self, packet: Packet, arrival: float) -> None:
        if self.world.design.has_ordered_network:
            link = (packet.sender, packet.to)
            arrival = self._last_arrival[link] = max(arrival, self._last_arrival.get(link, 0))
        heapq.heappush(self._queue, (arrival, next(self._order), packet.to, packet))

    def _set_timer(self, node: int, name: str, milliseconds: float) -> None:
        order = self._latest[node, name] = next(self._order)
        if milliseconds > self.longest_timer:
            self.longest_timer, self.stable_ms = milliseconds, max(STABLE_MS, 3 * milliseconds)
        heapq.heappush(self._queue, (self.now + milliseconds, order, node, name))
