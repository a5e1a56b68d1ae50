"""The file `disputed.json`, in which a witness that keeps running protects its entries."""

from __future__ import annotations

from pathlib import Path

import msgspec

from huffleraft.driver.loss import Dispute
from huffleraft.errors import StorageCorrupt
from huffleraft.errors.exits import MarkFile
from huffleraft.node.codec.fields import UNREADABLE
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.lifecycle.marks import Mark


class DisputeFile:
    """The dispute that is saved on *disk*. Raises StorageCorrupt if it cannot be decoded."""

    def __init__(self, disk: Path | MemoryDisk) -> None:
        self._file = Mark(disk, MarkFile.DISPUTE)
        text = self._file.read()
        try:
            self.saved = None if text is None else msgspec.json.decode(text, type=Dispute)
        except UNREADABLE as error:
            raise StorageCorrupt(MarkFile.DISPUTE.value, "its contents", str(error)) from None

    def save(self, dispute: Dispute | None) -> None:
        """Store *dispute* durably. A failure is logged, and the next call tries again."""
        if dispute == self.saved:
            return
        if dispute is None:
            self._file.remove()
        elif not self._file.write(msgspec.json.encode(dispute).decode() + "\n", or_empty=False):
            return
        self.saved = dispute
