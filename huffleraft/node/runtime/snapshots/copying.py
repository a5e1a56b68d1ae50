"""The making of one copy of the state machine, which transfers can follow while it grows."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import anyio

from huffleraft.node.ports import SnapshotCopy, Snapshots, StateMachine


class Copying:
    """The progress of one copy. *on_change* is called whenever an attribute has changed."""

    def __init__(self, on_change: Callable[[], None]) -> None:
        self._on_change = on_change
        self.draft: SnapshotCopy | None = None
        """Describes the copy while it is being written. A copy that is made quickly has none."""
        self.written = 0
        """The number of bytes of the draft that can be read."""
        self.complete: SnapshotCopy | None = None
        """Describes the copy once it is complete."""
        self.has_ended = False
        self.scope = anyio.CancelScope()
        """Cancel this to give the copy up."""

    @property
    def latest(self) -> SnapshotCopy | None:
        """The description to offer to a peer, or None if there is none yet or the copy failed."""
        return self.complete if self.has_ended else self.draft

    async def run(self, machine: StateMachine, snapshots: Snapshots) -> None:
        """Make the copy. Raises the same errors as `StateMachine.copy`."""
        try:
            with self.scope:
                self.complete = await machine.copy(partial(snapshots.copy_rows, self._note_growth))
        finally:
            self.has_ended = True
            self._on_change()

    def _note_growth(self, draft: SnapshotCopy, written: int) -> None:
        self.draft, self.written = draft, written
        self._on_change()
