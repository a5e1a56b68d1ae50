"""Opens a disk image as a starting node would, and compares it with the acknowledged data."""

from __future__ import annotations

import shutil
from pathlib import Path

from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.keys import key_text
from huffleraft.node.ports import Row
from huffleraft.node.store import keyspace
from huffleraft.node.store.directory import DataDirectory
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.store.recovery import open_directory
from tests.huffleraft.node.store.strategies import FOUNDING
from tests.verification.power_loss.disk import Image
from tests.verification.power_loss.node import NODE

PARTS = ("vote", "snapshot", "base", "entries", "last_applied", "rows", "sessions")


def open_image(image: Image, folder: Path) -> MemoryDisk | str:
    """Write the disk image to *folder*, and open it as a store.

    Return the store's contents, or the error message if it cannot be opened.
    """
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    image.write(folder)
    directory = DataDirectory.claim(folder / NODE)
    try:
        opened = open_directory(directory, FOUNDING, None)
    except HuffleraftError as error:
        return str(error)
    finally:
        directory.release()
    recovered, connection = opened.recovered, opened.database.connection
    held = MemoryDisk(
        boot=recovered.boot,
        vote=recovered.vote,
        snapshot=recovered.snapshot,
        base=recovered.base,
        entries=list(recovered.entries),
        last_applied=recovered.last_applied,
        rows={key_text(key): Row(*row) for key, *row in opened.rows.between()},
        sessions=dict(keyspace.sessions(connection)),
    )
    opened.database.close()
    return held


def is_kept(promised: MemoryDisk, found: MemoryDisk | str) -> bool:
    """Whether a reopened store (*found*) holds exactly the acknowledged data (*promised*).

    Its restart count must also have increased.
    """
    return (
        not isinstance(found, str)
        and found.boot > promised.boot
        and all(getattr(found, part) == getattr(promised, part) for part in PARTS)
    )


def difference(promised: MemoryDisk, found: MemoryDisk | str) -> str:
    """Describe the first difference between the acknowledged data and what a restart found."""
    if isinstance(found, str):
        return f"the node did not start: {found}"
    for part in PARTS:
        asked, there = _items(getattr(promised, part)), _items(getattr(found, part))
        if asked != there:
            missing = [one for one in asked if one not in there]
            invented = [one for one in there if one not in asked]
            return f"{part}: {missing!r:.300} is missing, and {invented!r:.300} is unexpected"
    return f"boot {found.boot} comes after boot {promised.boot}"


def _items(part: object) -> list:
    if isinstance(part, dict):
        return list(part.items())
    return part if isinstance(part, list) else [part]
