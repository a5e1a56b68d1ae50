"""Keeps the evidence for an exit in the data directory, and refuses to start while it applies.

A service manager restarts a node that has exited, and by then its peers may have forgotten what
they knew. `errors.exits` lists the exits that leave a mark.

A mark's first line is for people. Its last line has the evidence, so that the mark lapses when the
right files are copied over the directory. A mark without readable evidence, such as one of release
0.4.0, never lapses.
"""

from __future__ import annotations

import logging
import os
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from huffleraft.core import Log, NodeId
from huffleraft.driver.loss import Loss, entry_at
from huffleraft.errors import EntriesLost, HuffleraftError
from huffleraft.errors.exits import MarkFile
from huffleraft.node.codec.fields import UNREADABLE
from huffleraft.node.ports import Recovered
from huffleraft.node.runtime.halts import halt_error
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.store.identity import Identity, read_identity
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.store.os_errors import directory_errors
from huffleraft.system.file_sync import replace_own_file, sync

_log = logging.getLogger("huffleraft.node")

_FILE_BYTES_MAX: Final = 8192

_WITNESS: Final = "witness "
"""Precedes a witness's evidence. Release 0.5.0 would lift the mark if it could read that line."""


class Mark:
    """The mark *file* on *disk*, which may not exist."""

    def __init__(self, disk: Path | MemoryDisk, file: MarkFile) -> None:
        self._disk, self._name = disk, file.value

    def __str__(self) -> str:
        return str(self._disk / self._name) if isinstance(self._disk, Path) else self._name

    def read(self) -> str | None:
        """Return the text, or None if there is no mark. Raises DataDirUnwritable."""
        if isinstance(self._disk, MemoryDisk):
            return self._disk.marks.get(self._name)
        with directory_errors(self._disk):
            try:
                with (self._disk / self._name).open("rb") as file:
                    return file.read(_FILE_BYTES_MAX).decode(errors="replace")
            except (FileNotFoundError, NotADirectoryError):
                return "" if os.path.lexists(self._disk / self._name) else None

    def write(self, text: str, *, or_empty: bool = True) -> bool:
        """Store *text* durably and return True, or log the failure.

        A full disk usually has room for an empty file, which is left instead if *or_empty*.
        """
        if isinstance(self._disk, MemoryDisk):
            self._disk.marks[self._name] = text
            return True
        path = self._disk / self._name
        try:
            replace_own_file(path, text.encode(errors="replace"))
        except OSError as failure:
            _log.error(
                "could not write %s, so a restart may forget its evidence: %s", path, failure
            )
            if or_empty:
                with suppress(OSError):
                    path.touch()
                    sync(self._disk)
            return False
        return True

    def remove(self) -> None:
        """Remove the mark, which no longer applies."""
        _log.info("%s no longer applies, and is removed", self)
        if isinstance(self._disk, MemoryDisk):
            del self._disk.marks[self._name]
            return
        with suppress(OSError):  # the next start tries again
            (self._disk / self._name).unlink()


def leave_mark(opened: OpenedNode) -> None:
    """Have the mark for the exit of *opened* written, if it has one, before its store closes."""
    server, loss = opened.server, opened.node.report.loss
    # A node that is stopped or cancelled may have found evidence, and not have failed yet.
    error = halt_error(loss.cause, server.id, loss.why) if loss else opened.node.failure
    if error is None or error.exits_as.mark is None:
        return
    mark = Mark(opened.disk, error.exits_as.mark)

    def write() -> None:
        if loss is not None:
            dispute = Mark(opened.disk, MarkFile.DISPUTE)
            if mark.write(_text(str(error), loss)) and dispute.read() is not None:
                dispute.remove()  # the mark protects the whole log
        elif _is_own_directory(opened):
            # The files may have been replaced with older ones, which only this process can know.
            stored = entry_at(server.log, min(server.commit_index, server.disk.last_index))
            why = f"{server.id} had stored entry {stored.index} when its storage failed"
            summary = f"{why}, and starts again only if it still has that entry"
            mark.write(_text(summary, Loss(why, stored)), or_empty=False)

    opened.store.submit(write)


def _is_own_directory(opened: OpenedNode) -> bool:
    """Return whether the path still leads to this member's data, of whatever age."""
    own = Identity(opened.server.id, opened.cluster_id)
    with suppress(HuffleraftError):
        return opened.data_dir is not None and read_identity(opened.data_dir) == own
    return False


def _text(summary: str, loss: Loss) -> str:
    prefix = "" if loss.held is None else _WITNESS
    return f"{summary}\n{prefix}{msgspec.json.encode(loss).decode()}\n"


def read_loss(disk: Path | MemoryDisk, node_id: NodeId) -> Loss | None:
    """Return the evidence in the mark, if there is a mark. Raise EntriesLost if it has none."""
    mark = Mark(disk, MarkFile.ENTRIES)
    if (text := mark.read()) is None:
        return None
    last_line = text.rstrip().rpartition("\n")[2]
    try:
        return msgspec.json.decode(last_line.removeprefix(_WITNESS), type=Loss)
    except UNREADABLE:
        why = f"an earlier start wrote {mark}, and its log shows who has lost entries"
        raise EntriesLost(node_id, why) from None


def require_lapsed(disk: Path | MemoryDisk, loss: Loss, recovered: Recovered) -> None:
    """Raise the mark's error if *loss* still applies to the *recovered* state."""
    mark = Mark(disk, MarkFile.ENTRIES)
    if loss.applies_to(recovered.storage, Log(recovered.base, recovered.entries)):
        why = f"an earlier start found that {loss.why}, and wrote {mark}"
        raise halt_error(loss.cause, recovered.node_id, why)


def lift_mark(disk: Path | MemoryDisk, loss: Loss, recovered: Recovered) -> None:
    """Remove the mark, or raise its error if *loss* still applies to the *recovered* state."""
    require_lapsed(disk, loss, recovered)
    Mark(disk, MarkFile.ENTRIES).remove()
