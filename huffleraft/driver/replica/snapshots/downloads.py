"""The receiver's side of a snapshot transfer: putting the chunks in order.  IS.2 to IS.4

A download resumes after an interruption, unless the receiver has restarted or the leader has
changed. Its partial file stays until a new term, a newer snapshot or a restart.
"""

from __future__ import annotations

from hashlib import sha256
from typing import Final

from huffleraft.driver.replica.packets import SnapshotChunk
from huffleraft.driver.replica.snapshots.drafts import Draft

BACKLOG_BYTES: Final = 8 << 20
"""How many bytes may wait for the disk before the receiver slows the leader down."""

_EARLY_CHUNKS_MAX: Final = 64


class Download:
    """The snapshot that *chunk* is a part of. It goes to *draft*, or to memory if that is None."""

    def __init__(self, chunk: SnapshotChunk, draft: Draft | None) -> None:
        self.request, self.size, self.draft = chunk.request, chunk.size, draft
        self.digest = chunk.digest
        """The hash that the leader has stated, or ``b""``. It may come only with the last chunk."""
        self._hash = sha256()  # a draft has its own, which the host's thread computes
        self.received = 0
        """How many bytes have arrived without a gap."""
        self.stored = 0
        """How many bytes are durable in the file."""
        self.parts: list[bytes] = []
        """The received bytes that have not been handed to the host."""
        self.is_writing = False
        self.unanswered: int | None = None
        """The offset of the latest chunk whose answer waits for the disk."""
        self._early: dict[int, bytes] = {}

    @property
    def backlog(self) -> int:
        """How many bytes are waiting for the disk."""
        return self.received - self.stored if self.draft else 0

    @property
    def is_intact(self) -> bool:
        """Whether the complete snapshot has the stated hash. A file of release 0.4.0 has none."""
        actual = self.draft.finished().digest if self.draft else self._hash.digest()
        return self.digest in (b"", actual)

    def matches(self, chunk: SnapshotChunk) -> bool:
        """Return whether the size and the hash in *chunk* could be those of this snapshot."""
        return chunk.size == self.size and len({chunk.digest, self.digest} - {b""}) < 2

    def add(self, chunk: SnapshotChunk) -> None:
        """Keep the new bytes of *chunk*, if there is room for them."""
        self.digest = self.digest or chunk.digest
        if not chunk.data or self.backlog >= 2 * BACKLOG_BYTES:
            return
        early = self._early
        is_near = chunk.offset < self.received + BACKLOG_BYTES and len(early) < _EARLY_CHUNKS_MAX
        if is_near or chunk.offset <= self.received:
            early[chunk.offset] = chunk.data
        # A resent chunk may have another size than before, so chunks can overlap.
        while early and (offset := min(early)) <= self.received:
            if part := early.pop(offset)[self.received - offset :]:
                self.parts.append(part)
                self.received += len(part)
                if self.draft is None:
                    self._hash.update(part)
