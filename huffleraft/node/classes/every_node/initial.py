"""Put the initial values of a class that runs on every node into the log, so that all nodes agree.

A node that joins replays the log from its start. Its class may have other initial values by then,
or `__init__` may read a clock. So the leader attaches an `Offer` to a command, with its values of
the attributes that the log does not have yet, and every node takes them before it runs the command.

An offer counts only if no command has run since the leader made it. It therefore never changes the
state of a node that already agrees with the leader, and cannot undo a write. For the same reason,
it also works for an attribute that was added later, and for a cluster of an earlier version.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Collection
from hashlib import sha256
from typing import Final, Protocol

import msgspec

from huffleraft.core.types import LogIndex
from huffleraft.errors import StateNotSaved
from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.values.encoding import encode

BYTES_MAX: Final = 1 << 20
"""An offer holds values of at most this size. Of larger ones, it holds only hashes."""

_RETRY_SECONDS: Final = 1.0
"""The pause between offers once commands have run, because a busy leader's offers do not count."""

_log = logging.getLogger("huffleraft.node")


class State(Protocol):
    """The replicated object, as the offers see it."""

    def initial_names(self) -> Collection[str]:
        """Return the stored names of the attributes that the class declares as state."""
        ...

    def save_part(self, names: Collection[str]) -> bytes:
        """Encode the attributes *names*. Raises StateNotSaved."""
        ...

    def load_part(self, saved: bytes, names: Collection[str]) -> bool:
        """Take the declared attributes among *names* from *saved*. Return whether they change."""
        ...

    def comparable_parts(self) -> dict[str, bytes]:
        """Return the parts of the state that any version of the class would encode alike."""
        ...


class Offer(msgspec.Struct, array_like=True, frozen=True):
    """The leader's *values* of the attributes *names*, after it applied the entry at *index*.

    *values* is None if they are too large, or cannot be saved.
    """

    index: LogIndex
    names: list[str]
    values: bytes | None
    hashes: dict[str, bytes] = {}


class _Row(msgspec.Struct, array_like=True):
    last_command: LogIndex = 0
    names: list[str] = []
    added: list[Offer] = []
    """The offers after the first. A node whose class lacks their attributes needs them later."""


class InitialValues:
    """One node's record of the initial values in the log. *saved* is its row, if there is one."""

    def __init__(self, state: State, changes: Changes, saved: bytes | None = None) -> None:
        self._state, self._changes = state, changes
        self._row = _Row() if saved is None else msgspec.msgpack.decode(saved, type=_Row)
        self.last_command = self._row.last_command
        """The index of the last command, or of the entry that raised the cluster version."""
        self.missing = sorted(set(state.initial_names()).difference(self._row.names))
        """The attributes of this node's class whose initial values are not in the log."""
        self._offered_at = -math.inf

    def row(self) -> bytes | None:
        """Return the row to store, or None if there is nothing to record."""
        self._row.last_command = self.last_command
        return None if self._row == _Row() else encode(self._row)

    def restore_added(self, stored: Collection[str]) -> None:
        """Give each added attribute its value from the log, unless it is among the *stored*."""
        for offer in self._row.added:
            if offer.values is not None and (names := set(offer.names).difference(stored)):
                self._state.load_part(offer.values, names)

    def offer(self, index: LogIndex, now: float, *, is_asked: bool) -> bytes | None:
        """Return the offer to attach to a command at the time *now*, if one is due.

        The node has applied the entry at *index*. Commands that are proposed together have the
        same *now*, so only the first of them gets an offer.
        """
        pause = _RETRY_SECONDS if self.last_command and not is_asked else 0.0
        if now <= self._offered_at + pause:
            return None
        self._offered_at = now
        try:
            values = self._state.save_part(self.missing)
            if len(values) + len(encode(self._row.added)) <= BYTES_MAX:
                return encode(Offer(index, self.missing, values))
            return encode(Offer(index, self.missing, None, self._hashes()))
        except StateNotSaved:
            return encode(Offer(index, self.missing, None))

    def take(self, data: bytes) -> None:
        """Apply the offer in *data*. Raises ClassMismatch if this node cannot agree with it."""
        offer, row = msgspec.msgpack.decode(data, type=Offer), self._row
        names = set(offer.names).difference(row.names)
        if not names or (offer.values is not None and offer.index < self.last_command):
            return
        if offer.values is not None:
            if self._state.load_part(offer.values, names) and self.last_command and not row.names:
                _log.warning("the state differed from the leader's, and was replaced by it")
            row.added += [offer] if row.names else []
        elif not self.last_command:
            self._require_equal(offer.hashes)
        row.names = sorted({*row.names, *names})
        self.missing = [one for one in self.missing if one not in names]

    def _hashes(self) -> dict[str, bytes]:
        if self.last_command:
            return {}
        return {it: sha256(data).digest() for it, data in self._state.comparable_parts().items()}

    def _require_equal(self, hashes: dict[str, bytes]) -> None:
        for part, own in self._hashes().items() if hashes else ():
            if hashes.get(part, own) != own:
                raise self._changes.mismatch(
                    f"the initial value of the {part.partition('#')[0]} differs from the "
                    "cluster's, and is too large for the log; give it its original value again"
                )
