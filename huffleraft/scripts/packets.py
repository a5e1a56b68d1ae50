"""Messages in flight, how a command names one, and the message of the command `append`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from huffleraft.core import Entry, Message, NodeId, ReadIndexResponse, Reminder, Send, Server
from huffleraft.core.durability import write_to_wait_for
from huffleraft.core.replication import _request
from huffleraft.core.state import Leader, Progress
from huffleraft.notation import render_message
from huffleraft.scripts.arguments import parse_number


@dataclass(frozen=True, slots=True)
class Packet:
    """A message in flight. ``number`` distinguishes equal messages.

    ``sent`` and ``delayed_until`` are times. They matter only to a clock that picks the next event.

    A snapshot travels as one packet. ``snapshot_entries`` is then its content. The sender learns
    whether the snapshot arrived, unless it has restarted since ``boot``.
    """

    number: int
    to: NodeId
    message: Message
    snapshot_entries: tuple[Entry, ...] = ()
    boot: int = 0
    sent: int = 0
    delayed_until: int = 0

    @property
    def source(self) -> NodeId:
        """The sender."""
        return self.message.source


def on_link(network: Iterable[Packet], source: NodeId, to: NodeId) -> list[Packet]:
    """Return the packets from *source* to *to*, oldest first."""
    return [packet for packet in network if packet.to == to and packet.source == source]


def find_packet(packets: Sequence[Packet], words: Sequence[str]) -> Packet | None:
    """Return the packet that *words* name, or None if there is no such packet.

    One number names a position, counted from 1. Other words name the first packet whose notation
    contains them all, in order. Without any words, the result is the first packet.
    """
    if len(words) == 1 and words[0].lstrip("-").isdigit():
        position = parse_number(words[0], "a message's position", 1)
        return packets[position - 1] if position <= len(packets) else None
    return next((packet for packet in packets if not words or _contains(packet, words)), None)


def _contains(packet: Packet, words: Sequence[str]) -> bool:
    remaining = (iter(text.split()) for text in _notations(packet.message))
    return any(all(word in notation for word in words) for notation in remaining)


def _notations(message: Message) -> Iterator[str]:
    """Yield the notation of *message*, and the one by which older scripts and links name it."""
    yield render_message(message)
    if isinstance(message, Reminder):
        entry = message.acknowledged
        yield render_message(
            ReadIndexResponse(message.source, message.term, entry.term, 0, entry.index)
        )


def append_after(server: Server, peer: NodeId, prev: int, count: int) -> Send:
    """Return a leader's request that sends *peer* up to *count* entries after the index *prev*.

    The core builds the request. The choice of entries affects only speed, never safety.
    """
    assert isinstance(server.role, Leader), f"{server.id} is not a leader"
    entries = server.log.between(prev + 1, prev + count)
    request = _request(server, server.role, Progress(prev + 1), entries)
    return Send(peer, request, write_to_wait_for(server, request))
