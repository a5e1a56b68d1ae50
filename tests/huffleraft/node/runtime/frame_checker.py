"""Predicts how a node handles the frames of one connection, using the node's own decoder."""

from __future__ import annotations

from huffleraft.errors import FrameInvalid
from huffleraft.node.codec.peer_messages import PeerMessage, SnapshotOffer
from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader
from huffleraft.node.runtime.peers.handshake import Hello, decode_hello
from huffleraft.node.runtime.peers.message_frames import decode_peer_message
from tests.huffleraft.node.runtime.hostile import STALE


class FrameChecker:
    """Decodes one connection, whose hello named *caller*."""

    def __init__(self, caller: str) -> None:
        self._caller = caller
        self._reader = FrameReader()

    def feed(self, sent: bytes) -> tuple[list[PeerMessage], str | None]:
        """Return the complete messages, and the reason to close the connection, if any."""
        messages: list[PeerMessage] = []
        try:
            for body in self._reader.feed(sent):
                message = decode_peer_message(body)
                source = _source(message)
                if source not in (None, self._caller):
                    return messages, "it names another as its source"
                messages.append(message)
        except FrameInvalid as error:
            return messages, _summarize(error.why)
        return messages, None

    @property
    def waiting(self) -> bool:
        """Whether the node waits for the rest of a frame."""
        return self._reader.partial


def is_current(message: PeerMessage) -> bool:
    """Whether *message* is current, so that the cluster would act on it."""
    if isinstance(message, SnapshotOffer):
        return message.install.term > STALE
    return getattr(message, "source", None) is not None and message.term > STALE  # type: ignore[union-attr]  # a message with a source has a term


def is_later_boot(sent: bytes, hello: Hello) -> bool:
    """Whether the opening *sent* would be accepted as a later boot of the member in *hello*."""
    reader = FrameReader()
    try:
        bodies = reader.feed(sent[len(MAGIC) :]) if sent.startswith(MAGIC) else []
        decoded = decode_hello(bodies[0]) if bodies else None
    except FrameInvalid:
        return False
    return (
        decoded is not None and decoded.cluster_id == hello.cluster_id and decoded.boot > hello.boot
    )


def _source(message: PeerMessage) -> str | None:
    if isinstance(message, SnapshotOffer):
        return message.install.source
    return getattr(message, "source", None)


def _summarize(why: str) -> str:
    known = (
        "announces",
        "not a valid Raft message",
        "a frame cannot be read",
    )
    return next((words for words in known if words in why), "another invalid frame")
