"""Check that a network delivers only messages that were sent, with the right sender and receiver.

The network may lose, duplicate and reorder messages. See `huffleraft.ports.Network`, and obligation
O3 in docs/embed/core.md.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager

import anyio
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.codec.peer_messages import PeerMessage
from huffleraft.core import AppendEntriesRequest, Entry, EntryId, PreVoteResponse
from huffleraft.ports import Inbox, Network
from huffleraft.testing.verdict import NotConforming, check_settings, require

Nodes = AbstractAsyncContextManager[dict[str, Network]]
"""An async context manager that yields a dict from node id to that node's connected `Network`."""

DELIVERY_TIMEOUT = 5.0
"""How many seconds the check keeps resending a message before it reports a failure."""


class Listener:
    """An inbox that records the messages it receives."""

    def __init__(self) -> None:
        self.received: list[tuple[str, PeerMessage]] = []
        self.more = anyio.Event()
        self.is_empty = False
        self.level = 1

    def has_left(self, node: str) -> bool:
        """Return False for every node id, since no node leaves the cluster in this check."""
        return not node

    def told_to_leave(self) -> None:
        """Do nothing, since no node is removed in this check."""

    def receive(self, source: str, message: PeerMessage) -> None:
        """Record *message*, and wake the task that is waiting for it."""
        self.received.append((source, message))
        self.more.set()
        self.more = anyio.Event()

    def link_lost(self, peer: str) -> None:
        """Do nothing, since a network is allowed to lose a connection."""


def check_network(connected: Callable[[dict[str, Inbox]], Nodes], *, examples: int = 10) -> None:
    """Raise NotConforming unless the networks created by *connected* deliver messages correctly."""
    routes = st.sampled_from([(a, b) for a in "abc" for b in "abc" if a != b])

    @check_settings(examples)
    @given(st.lists(routes, min_size=1, max_size=6))
    def deliver(sends: list[tuple[str, str]]) -> None:
        anyio.run(_check_delivery, connected, sends)

    deliver()


async def _check_delivery(
    connected: Callable[[dict[str, Inbox]], Nodes], sends: Sequence[tuple[str, str]]
) -> None:
    listeners = {name: Listener() for name in "abc"}
    inboxes: dict[str, Inbox] = {**listeners}
    async with connected(inboxes) as networks:
        sent: list[tuple[str, str, PeerMessage]] = []
        for number, (source, to) in enumerate(sends):
            message = _message(source, number)
            sent.append((source, to, message))
            await _send_until_received(networks[source], to, listeners[to], message)
        for to, listener in listeners.items():
            for source, message in listener.received:
                was_sent = (source, to, message) in sent
                require(
                    was_sent,
                    "a message must arrive as it was sent",
                    f"{to} got {message} from {source}",
                )


def _message(source: str, number: int) -> PeerMessage:
    if number % 2:
        return PreVoteResponse(source, number + 1, vote_granted=True)
    entry = Entry(1, number + 1, b"\x00\xff" * number)
    return AppendEntriesRequest(
        source, 1, EntryId(1, number) if number else EntryId(0, 0), (entry,), 0
    )


async def _send_until_received(
    network: Network, to: str, listener: Listener, message: PeerMessage
) -> None:
    """Send *message* repeatedly, as the Raft core does, until *listener* receives something."""
    before = len(listener.received)
    with anyio.move_on_after(DELIVERY_TIMEOUT):
        while len(listener.received) == before:
            network.send(to, message)
            with anyio.move_on_after(0.05):
                await listener.more.wait()
        return
    raise NotConforming(
        f"a message that is sent repeatedly must arrive: {to} got nothing in {DELIVERY_TIMEOUT} s"
    )
