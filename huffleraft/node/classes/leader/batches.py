"""The log entries of a batch of calls that the leader has run, and the state that they build.

A batch of n calls takes at least n entries, so that each call has a log index of its own. The first
are fillers, and the others hold the parts of one `Change`. Only the last entry has an effect, so a
batch takes effect as a whole or not at all. Other entries may come between them.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import Final, NamedTuple

import msgspec

from huffleraft.core.types import LogIndex
from huffleraft.node.classes.leader.difference import Pieces, patched
from huffleraft.node.classes.values.encoding import encode
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.node.ports import Row

ROWS_PREFIX: Final = "batches/"
_PROGRESS: Final = f"{ROWS_PREFIX}progress"
_STAGED: Final = f"{ROWS_PREFIX}staged/"

_FILLER, _PART, _LAST = b"f", b"p", b"l"
_HEADER: Final = struct.Struct(">cI")
"""The start of a part: one of the marks above, and the number of parts before it."""

_VERSIONS_MAX: Final = 8


class Change(msgspec.Struct, array_like=True, forbid_unknown_fields=True):
    """All that a batch has changed, at the cluster's *time* and the Unix time *timestamp*."""

    time: float
    timestamp: float
    sessions: list[tuple[LogIndex, int, LogIndex, bytes]] = []
    """The id and the `SessionRow` of each session that was used, in order. A row has the result."""
    rows: dict[str, Row | None] = {}
    state: Pieces | None = None
    """The saved attributes, as a difference from those before. None if they are unchanged."""
    version: str = ""
    """The `Definition.version` of the leader's class, if it has adopted the state."""


_CHANGE: Final = msgspec.msgpack.Decoder(Change)


class Part(NamedTuple):
    """A decoded entry that holds *data* of a change, after so many *earlier* parts."""

    earlier: int
    data: bytes
    is_last: bool


def entries_of(change: bytes, calls: int, entry_bytes: int) -> list[bytes]:
    """Return the payloads for the encoded *change* of so many *calls*, of at most *entry_bytes*."""
    size = max(1, entry_bytes - _HEADER.size)
    parts = [
        _HEADER.pack(_PART if begin + size < len(change) else _LAST, number)
        + change[begin : begin + size]
        for number, begin in enumerate(range(0, len(change), size))
    ]
    return [_FILLER] * (calls - len(parts)) + parts


def is_of_batch(payload: bytes) -> bool:
    """Return whether *payload* comes from `entries_of`, and not from `messages`."""
    return payload[:1] in (_FILLER, _PART, _LAST)


def decode_part(payload: bytes) -> Part | None:
    """Decode a payload from `entries_of`. Return None for a filler."""
    if payload == _FILLER:
        return None
    mark, earlier = _HEADER.unpack_from(payload)
    return Part(earlier, payload[_HEADER.size :], mark == _LAST)


class Progress(msgspec.Struct, array_like=True):
    """What the nodes record about the batches and calls that they have applied."""

    index: LogIndex = 0
    """The end of the last batch."""
    version: str = ""
    """The version of the class that has last adopted the state, unless a call has run since."""
    versions: list[str] = []
    """The last few versions that have adopted it, in the order in which they first did."""
    has_calls: bool = False
    """Whether the log has had a call that runs on every node since the last adoption."""
    obsolete_through: LogIndex = 0
    """See `ports.BatchingStateMachine`."""


class Batches:
    """The state that batches build. *rows* are those that `rows` returned, and *saved* the state.

    A node applies a change without running or even decoding anything of the user's class.
    """

    def __init__(self, rows: Mapping[str, bytes], saved: bytes = b"") -> None:
        row = rows.get(_PROGRESS)
        self.progress = Progress() if row is None else msgspec.msgpack.decode(row, type=Progress)
        self.saved = saved if self.progress.version else None
        """The saved attributes. None while each node has an object of its own instead."""
        others = sorted(rows.keys() - {_PROGRESS})
        self._staged = [rows[key] for key in others if key.startswith(ROWS_PREFIX)]

    def rows(self) -> dict[str, bytes]:
        """Return the rows to store. There are none below cluster version 9."""
        rows = {f"{_STAGED}{number:08x}": data for number, data in enumerate(self._staged)}
        return rows if self.progress == Progress() else rows | {_PROGRESS: encode(self.progress)}

    def is_saved_by(self, version: str) -> bool:
        """Return whether the attributes have the form that this *version* of the class saves."""
        return self.progress.version == version

    def is_outdated(self, version: str) -> bool:
        """Return whether another version of the class has first led after this *version* did."""
        return version in self.progress.versions[:-1]

    def purpose_for(self, version: str) -> Purpose:
        """Return how strictly the commands of this *version* of the class must read the state."""
        is_alone = all(one == version for one in self.progress.versions)
        return Purpose.COMMAND if is_alone else Purpose.COMMAND_AFTER_ANOTHER_VERSION

    def take(self, part: Part, index: LogIndex) -> Change | None:
        """Apply the entry at *index*. If it is the last of its batch, return the whole change."""
        # The first part drops those of a batch whose leader never finished it.
        self._staged = [*self._staged[: part.earlier], part.data]
        if not part.is_last:
            return None
        change, self._staged = _CHANGE.decode(b"".join(self._staged)), []
        progress = self.progress
        progress.index = index
        if change.state is not None:
            self.saved = patched(self.saved or b"", change.state)
        if change.version:
            progress.version = change.version
            if change.version not in progress.versions:
                progress.versions = [*progress.versions, change.version][-_VERSIONS_MAX:]
            if progress.has_calls:
                progress.has_calls, progress.obsolete_through = False, index
        return change

    def note_replay(self) -> None:
        """Note that every node has run a command, on an object of its own."""
        self.saved, self.progress.version, self.progress.has_calls = None, "", True
