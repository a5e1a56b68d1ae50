r"""The state hash, which is the same for equal states on every node and in every kind of store.

Replicas that have applied the same log must have the same state. Hashing the whole state at a known
index reduces that check to comparing 32 bytes. The store computes the hash from a database index,
and the state machine's tests compute it from a plain dict. Both use this module, so that their
results match.

The hash is SHA-256 over the following bytes. All integers are unsigned and big-endian.

- The header ``b"huffleraft state 1\n"``.
- For each row, in ascending order of the keys' UTF-8 bytes: ``"r"``, key length (4 bytes), value
  length (4), version (8), changed_index (8), key, value.
- For each session, in ascending order of ids: ``"s"``, id (8 bytes), sequence (8), used_index (8),
  result length (4), result.

Every record includes its lengths, so different states never produce the same bytes.
``last_applied`` is not hashed, because a no-op entry advances it without changing the state. SQLite
compares keys byte by byte, so ``ORDER BY key`` gives the required order. Python compares ``str`` by
code point, which gives the same order as comparing UTF-8 bytes.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from hashlib import sha256
from struct import Struct
from typing import Final, TypeAlias

KeyRow: TypeAlias = tuple[bytes, bytes, int, int]
"""A key-value row as a tuple: (key as UTF-8, value, version, changed_index)."""

SessionRecord: TypeAlias = tuple[int, int, int, bytes]
"""A client session as a tuple: (session id, sequence, used_index, result)."""

_HEADER = b"huffleraft state 1\n"
_ROW = Struct(">cIIQQ")
_SESSION = Struct(">cQQQI")

DRAFT_SIZE: Final = (1 << 63) - 1
"""The size that marks a *draft*: snapshot data that is still being written."""


@dataclass(frozen=True, slots=True)
class SnapshotCopy:
    """Describes a snapshot's data: an immutable copy of all rows and sessions as of `index`."""

    index: int
    size: int
    """The size in bytes, or `DRAFT_SIZE`."""
    digest: bytes
    """The SHA-256 of the data, which identifies it byte for byte. A draft has a random name."""

    @property
    def is_draft(self) -> bool:
        """Whether the data's size and hash are not known yet."""
        return self.size == DRAFT_SIZE


def digest(rows: Iterable[KeyRow], sessions: Iterable[SessionRecord]) -> bytes:
    """Return the 32-byte state hash of *rows*, in key order, and *sessions*, in id order.

    Each iterable is consumed once and not retained, so a store can stream it from a cursor. Raise
    ValueError if the keys or ids are not strictly ascending, since the hash would then not be
    comparable with other nodes' hashes.
    """
    state = StateHash()
    state.add_rows(rows)
    state.add_sessions(sessions)
    return state.digest()


class StateHash:
    """Computes `digest` piece by piece. Add all rows before the first session."""

    def __init__(self) -> None:
        self._state = sha256(_HEADER)
        self._last_key: bytes | None = None
        self._last_id = -1

    def add_rows(self, rows: Iterable[KeyRow]) -> None:
        """Add the next *rows*."""
        for key, value, version, changed_index in rows:
            if (last := self._last_key) is not None and key <= last:
                raise ValueError(f"keys must be in ascending order; {key!r} follows {last!r}")
            self._last_key = key
            self._state.update(_ROW.pack(b"r", len(key), len(value), version, changed_index) + key)
            self._state.update(value)

    def add_sessions(self, sessions: Iterable[SessionRecord]) -> None:
        """Add the next *sessions*."""
        for session, sequence, used_index, result in sessions:
            if session <= (last := self._last_id):
                raise ValueError(
                    f"session ids must be in ascending order; {session} follows {last}"
                )
            self._last_id = session
            head = _SESSION.pack(b"s", session, sequence, used_index, len(result))
            self._state.update(head + result)

    def digest(self) -> bytes:
        """Return the hash of everything that was added."""
        return self._state.digest()
