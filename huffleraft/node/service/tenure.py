"""Decides when an application may begin to act as the leader, and when it must stop."""

from __future__ import annotations

import math
from typing import Final

import anyio

from huffleraft.core import Leader, Term
from huffleraft.errors import LeadershipLost
from huffleraft.node.runtime.halts import refusal_after
from huffleraft.node.runtime.node import Node
from huffleraft.node.runtime.wakeup import Wakeup
from huffleraft.node.service.retries import PAUSE, READ_FAILURES
from huffleraft.node.settings import NodeSettings

_SHORTEST_WAIT: Final = 0.001


def silence_limit(settings: NodeSettings) -> float:
    """Return after how many seconds without a quorum's responses a tenure ends.

    An isolated leader steps down only after its successor may have been elected. So the limit is
    below `election_min`, but above the heartbeat, for which even a healthy quorum is silent.
    """
    election, heartbeat = settings.election_min, settings.heartbeat
    return max(election - heartbeat, (election + heartbeat) / 2)


class Tenure:
    """An unbroken period in which *node* leads in *term*, and hears from a quorum.

    Any thread may use `is_held`, `check` and `end`.
    """

    def __init__(self, node: Node, term: Term, *, confirmed: float, limit: float) -> None:
        self.term = term
        self._node = node
        self._limit = limit
        self._expires = confirmed + limit
        self._is_only_voter = False
        self._links_lost: int | None = None
        self._has_ended = False
        self._wakeup = Wakeup()
        node.on_change.add(self._update)
        self._update()

    @classmethod
    async def begin(cls, node: Node, settings: NodeSettings) -> Tenure:
        """Wait until *node* leads, and has applied its log. Raise Stopping or Halted."""
        while True:
            await node.on_change.wait_until(lambda: node.closed or _leading_term(node))
            node.require_open()
            term = _leading_term(node)
            if term is None or not await _apply_whole_log(node, term):
                continue
            asked = node.now()
            try:
                # A node that was paused does not know yet whether it has been replaced.
                await node.api.read(b"")
            except READ_FAILURES:
                await anyio.sleep(PAUSE)
                continue
            tenure = cls(node, term, confirmed=asked, limit=silence_limit(settings))
            if tenure.is_held:
                return tenure

    @property
    def is_held(self) -> bool:
        """Whether the tenure still lasts. Once this is false, it stays false."""
        is_silent = not self._is_only_voter and self._node.now() >= self._expires
        if is_silent or _leading_term(self._node) != self.term:
            self._has_ended = True
        return not self._has_ended

    def check(self) -> None:
        """Raise Halted, Stopping or LeadershipLost if the tenure has ended."""
        if not self.is_held:
            if self._node.failure is not None:
                raise refusal_after(self._node.failure)
            self._node.require_open()
            raise LeadershipLost(self.term)

    def end(self) -> None:
        """End the tenure, although the node may go on leading."""
        self._has_ended = True

    async def wait_until_lost(self) -> None:
        """Wait until the tenure ends. Only one task may call this."""
        while self.is_held:
            left = self._limit if self._is_only_voter else self._expires - self._node.now()
            await self._wakeup.wait(max(left, _SHORTEST_WAIT))

    def _update(self) -> None:
        node = self._node
        # Check before extending, because responses that waited during a pause look recent.
        if not self.is_held:
            node.on_change.discard(self._update)
            self._wakeup.set()
            return
        supported = node.now() if self._is_only_voter else node.supported_at
        expires = -math.inf if supported is None else supported + self._limit
        if node.report.links_lost == self._links_lost:
            self._expires = max(self._expires, expires)  # new voters may have responded earlier
        else:
            # A follower whose connection closes does not wait for `election_min` (decision 21).
            self._links_lost, self._expires = node.report.links_lost, expires
            self._wakeup.set()
        self._is_only_voter = node.server.configuration.is_quorum({node.server.id})


def _leading_term(node: Node) -> Term | None:
    """Return the term in which *node* leads, unless it closes or a successor may be running."""
    server = node.server
    if node.closed is not None or not isinstance(server.role, Leader):
        return None
    if not server.configuration.has_vote(server.id):  # a voter that stays alone leads at once
        return None
    transfer = server.role.transfer
    return None if transfer is not None and transfer.told else server.current_term


async def _apply_whole_log(node: Node, term: Term) -> bool:
    """Wait until the present entries are applied. Return False if *node* stops leading first.

    Earlier terms are not enough: a previous tenure in this term may have left a command in flight.
    """
    last = node.server.log.last_index
    await node.on_change.wait_until(lambda: node.applied >= last or _leading_term(node) != term)
    return node.applied >= last
