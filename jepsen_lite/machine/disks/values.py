"""The settings and the reports of a disk. Paths are relative to a node's directory."""

from __future__ import annotations

from enum import StrEnum
from typing import Final, Literal, TypeAlias

import msgspec

LOSE_ALL: Final = 1 << 32
"""The seed of a power loss that takes all that is unsynced. Random seeds are smaller."""


class Trouble(StrEnum):
    """A way in which a disk misbehaves while it has power. The value is the name of the fault."""

    FULL = "disk-full"
    FAILING_SYNC = "fsync-error"
    SLOW = "slow-disk"


class FileLoss(msgspec.Struct, frozen=True, omit_defaults=True):
    """The unsynced data of one file, of which some or all was lost."""

    path: str
    lost: int
    """How many bytes were lost. Pages of zeros that were cut off the end do not count."""
    ranges: tuple[tuple[int, int], ...] = ()
    """The start and end offsets of the first few runs of lost bytes."""
    kept: int = 0
    """How many unsynced bytes survived. If there are any, the write was torn."""
    size_before: int = 0
    size_after: int = 0
    ever_synced: bool = False
    """Whether the node had synced this file at any time."""
    only_name: bool = False
    """Whether all its data was durable, and the file is gone only because its name was not."""
    zeros: int = 0
    """How many of the lost bytes are still inside the file, and read as zeros."""


class NameLoss(msgspec.Struct, frozen=True, omit_defaults=True):
    """An unsynced change to a directory or to the attributes of a file, which was undone."""

    change: Literal["create", "link", "remove", "rename", "attributes"]
    path: str
    to: str | None = None
    """The new path, for a rename."""


Fate: TypeAlias = Literal["", "kept", "lost", "torn", "failed", "in flight"]
"""What became of a call. It is empty if there was nothing to lose, as after a sync.

A call that was `kept` survived although it was not durable yet.
"""


class Call(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True):
    """A call that changed or synced a disk, or an event between such calls."""

    number: int
    """Its place in the order of the disk's calls, from 1."""
    name: str
    path: str = ""
    """The path at the time of the call."""
    detail: str = ""
    fate: Fate = ""
    count: int = 1
    """How many consecutive writes this represents. *number* is that of the last."""

    @property
    def is_harmed(self) -> bool:
        """Whether the call was lost, was torn or failed."""
        return self.fate in {"lost", "torn", "failed"}


class Losses(msgspec.Struct, frozen=True, omit_defaults=True):
    """The losses of one disk in one power loss."""

    files: tuple[FileLoss, ...] = ()
    names: tuple[NameLoss, ...] = ()
    omitted: int = 0
    """How many further files and names are not listed."""
    calls: tuple[Call, ...] = ()
    """The last calls in order, after some earlier ones that were harmed."""

    @property
    def is_empty(self) -> bool:
        """Whether nothing was lost."""
        return not (self.files or self.names or self.omitted)


class FlippedBit(msgspec.Struct, frozen=True):
    """The place of a bit that was flipped."""

    path: str
    offset: int
    bit: int


class DiskCounts(msgspec.Struct, frozen=True, omit_defaults=True):
    """The numbers of a node's calls to its disk, since the disk was attached."""

    writes: int = 0
    """Calls that changed data or names."""
    syncs: int = 0
    held_syncs: int = 0
    """Syncs that were kept waiting for a power loss."""
    failed_syncs: int = 0
    slow_syncs: int = 0
    refused_writes: int = 0
    """Calls that failed because of `Trouble.FULL`."""
    unmodelled: tuple[str, ...] = ()
    """The node's actions that the disk cannot model, such as exceeding its capacity.

    Each item completes the sentence "n1 ...". If there is one, the run proves nothing.
    """
    refused: tuple[str, ...] = ()
    """The features that the tracer has refused to the node, such as io_uring."""
    untraced: tuple[str, ...] = ()
    """The first file that changed while the node ran, without a call that the tracer saw."""


class Entrance(msgspec.Struct, frozen=True):
    """The way to a disk. *prefix* has the words that would come before a command."""

    prefix: tuple[bytes, ...]
    is_traced: bool
