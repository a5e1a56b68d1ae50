"""The lines of JSON that the harness and the disk process exchange. `client` explains each."""

from __future__ import annotations

import msgspec

from jepsen_lite.machine.disks.values import DiskCounts, FlippedBit, Losses, Trouble


class _Command(msgspec.Struct, frozen=True, tag=True):
    pass


class Attach(_Command, frozen=True):
    """Replace a directory with a disk."""

    node: str
    directory: bytes


class Detach(_Command, frozen=True):
    """Replace a disk with a directory."""

    node: str


class CollectStores(_Command, frozen=True):
    """Find what traced nodes have changed through mmap."""


class WriteBack(_Command, frozen=True):
    """Make everything durable."""


class HoldSyncs(_Command, frozen=True):
    """Leave syncs unanswered."""

    node: str
    after: int


class Freeze(_Command, frozen=True):
    """Stop answering."""

    nodes: tuple[str, ...]


class LosePower(_Command, frozen=True):
    """Apply the crash model."""

    node: str
    seed: int
    image: str


class SetTrouble(_Command, frozen=True):
    """Start or stop misbehaving."""

    node: str
    trouble: Trouble | None


class FlipBit(_Command, frozen=True):
    """Damage a file."""

    node: str
    seed: int


class Repair(_Command, frozen=True):
    """Undo the damage."""

    node: str


class Count(_Command, frozen=True):
    """Report the counts of all disks."""


class Exit(_Command, frozen=True):
    """Detach all disks, and exit."""


Command = (
    Attach
    | Detach
    | CollectStores
    | WriteBack
    | HoldSyncs
    | Freeze
    | LosePower
    | SetTrouble
    | FlipBit
    | Repair
    | Count
    | Exit
)


class Response(msgspec.Struct, frozen=True, omit_defaults=True):
    """The result of the *number*-th command. Number 0 reports the start of the process."""

    number: int = 0
    error: str | None = None
    prefix: tuple[bytes, ...] = ()
    losses: Losses = Losses()
    flipped: FlippedBit | None = None
    counts: dict[str, DiskCounts] = {}
    symlinks: dict[str, list[tuple[bytes, bytes]]] = {}
