"""Decide which messages an ordered network can still deliver."""

from __future__ import annotations

from typing import NamedTuple


class Packet(NamedTuple):
    """A message in flight. *origin* is the number of the action that sent it, and its position."""

    sender: int
    to: int
    message: object
    origin: tuple[int, int]


class OrderedLinks:
    """A connection from each server to each other one, which may break and be opened again.

    No message arrives twice, or after a later one. A broken connection loses the rest of what one
    step has sent on it, and a restart loses everything that was on its way to the server.
    """

    def __init__(self) -> None:
        self._ranks: dict[int, int] = {}
        """The order in which the actions happened, by their numbers."""
        self._started: dict[int, int] = {}
        self._arrived: dict[tuple[int, int], tuple[int, int]] = {}
        """The rank and the position of the latest arrival on each link."""

    def on_action(self, number: int, node: int, *, is_start: bool) -> None:
        """Note that the action with this *number* happens to *node*."""
        self._ranks[number] = rank = len(self._ranks)
        if is_start:
            self._started[node] = rank

    def admit(self, packet: Packet) -> bool:
        """Return whether *packet* can arrive now. If so, note that it does."""
        link, (number, position) = (packet.sender, packet.to), packet.origin
        rank, latest = self._ranks[number], self._arrived.get(link, (-1, 0))
        is_next = latest == (rank, position - 1) if position else latest[0] < rank
        if not is_next or rank < self._started[packet.to]:
            return False
        self._arrived[link] = (rank, position)
        return True
