"""Every cause for which a node exits with an error, and what follows from it.

An error class names its row in `exits_as`, and takes its exit code and advice from there. A node
leaves the row's mark in its data directory. `serve --help` and the manual list the rows, and a test
compares the systemd unit with them.

No advice may destroy data, because any directory can hold the only copy of a write.
"""

from __future__ import annotations

from enum import Enum, unique
from typing import Final


class Restart(Enum):
    """Whether a service manager should start the node again."""

    MAY_HELP = "yes"
    NEVER = "no"


class MarkFile(Enum):
    """A file in the data directory that keeps evidence across restarts."""

    ENTRIES = "entries-lost.txt"
    OTHER_CLUSTER = "other-cluster.txt"
    DISPUTE = "disputed.json"


_WITHOUT_QUORUM: Final = (
    'Without a quorum, follow "When a majority is lost" in docs/operate/recovery.md'
)
_REPLACE: Final = (
    "remove it from the cluster (`huffleraft cluster remove {node_id}`) and add a node with a new "
    "id"
)


@unique
class Exit(Enum):
    """A cause of an exit. The advice is a format string that can use the fields of the error."""

    def __init__(
        self, code: int, restart: Restart, meaning: str, advice: str, mark: MarkFile | None = None
    ) -> None:
        self.code = code
        self.restart = restart
        self.meaning = meaning
        self.advice = advice
        self.mark = mark

    @property
    def sentence(self) -> str:
        """The advice, starting with a capital letter."""
        return self.advice[0].upper() + self.advice[1:]

    OTHER = (
        1,
        Restart.MAY_HELP,
        "an error that has no exit code of its own",
        "read the node's log",
    )
    USAGE = (
        2,
        Restart.NEVER,
        "usage error: an option is missing, unknown or malformed",
        "correct the command",
    )
    LOCKED = (
        10,
        Restart.MAY_HELP,
        "the data directory is in use by another process",
        "stop that process, or give this node another directory",
    )
    CORRUPT = (
        11,
        Restart.NEVER,
        "the stored state is corrupt",
        (
            "keep the directory as evidence, remove the node from the cluster, and add a node with "
            "a new id"
        ),
        MarkFile.ENTRIES,
    )
    FILES_MIXED = (
        11,
        Restart.NEVER,
        "the database and its write-ahead log were copied at different times",
        (
            "copy the stopped original again, into an empty directory. If it is gone, keep these "
            "files, and follow docs/operate/data-directory.md#move-a-directory"
        ),
    )
    SCHEMA_NEWER = (
        12,
        Restart.NEVER,
        "the stored state was written by a newer release of huffleraft",
        "run the newer huffleraft that wrote it",
    )
    IDENTITY_MISMATCH = (
        13,
        Restart.NEVER,
        "the data directory belongs to another node or cluster",
        "start the node with the stored value, or give the new node an empty directory",
    )
    OTHER_CLUSTER = (
        13,
        Restart.NEVER,
        "the node's peers belong to another cluster",
        (
            "to rejoin them, move the directory aside, and join under a new id. To replace their "
            "cluster, stop it, and start this node without a bootstrap list"
        ),
        MarkFile.OTHER_CLUSTER,
    )
    UNWRITABLE = (
        14,
        Restart.MAY_HELP,
        "the data directory cannot be created, read or written",
        "use a directory that this user can write to",
    )
    PORT_IN_USE = (
        15,
        Restart.MAY_HELP,
        "the address is in use by another process",
        "stop that process, or listen on another address (port 0 picks a free port)",
    )
    CONFIGURATION = (
        16,
        Restart.NEVER,
        "invalid configuration: the options conflict, or a value cannot be used",
        "correct the option or the file that the message names",
    )
    DISK_GONE = (
        17,
        Restart.NEVER,
        "the data directory is empty, but the cluster already knows this node id",
        f"restore its original directory (not an older copy), or {_REPLACE}. {_WITHOUT_QUORUM}",
    )
    FULL = (
        18,
        Restart.MAY_HELP,
        "the disk is full, so the node cannot start",
        "free some space outside the data directory",
    )
    REMOVED = (
        19,
        Restart.NEVER,
        "the node was removed from its cluster, and its id cannot be reused",
        "move its data directory aside, and add a node with a new id if you need one",
    )
    STORAGE_FAILED = (
        20,
        Restart.MAY_HELP,
        "the storage failed, and the node halted or did not start",
        "check the disk, then restart the node",
        MarkFile.ENTRIES,
    )
    HALTED = (
        20,
        Restart.MAY_HELP,
        "the node halted on an internal error",
        "restart the node, and report the error in its log",
    )
    SEEDS_SILENT = (
        21,
        Restart.MAY_HELP,
        "the node could not join, because no member responded",
        "start one of them, or join through other members",
    )
    JOIN_REFUSED = (
        22,
        Restart.NEVER,
        "the cluster refused to add the node",
        "correct the id or the address that the message names",
    )
    MACHINE_MISMATCH = (
        23,
        Restart.NEVER,
        "the node's state machine (--machine) differs from the cluster's",
        "start it with the same state machine as the others (--machine names a class)",
    )
    ENTRIES_LOST = (
        24,
        Restart.NEVER,
        "the data directory is an old copy, which lacks what the node has acknowledged",
        (
            f"start the node from its latest directory if that still exists, or {_REPLACE}. "
            f"{_WITHOUT_QUORUM}"
        ),
        MarkFile.ENTRIES,
    )
    EMPTY = (
        25,
        Restart.NEVER,
        "the data directory is empty or missing, and the node may not create a cluster",
        (
            "check the path and that its volume is mounted, or join an existing cluster under a "
            "new id. To start a new cluster, add --create (create=True in Python) this one time, "
            "also to a bootstrap list of one member"
        ),
    )
    CONTRADICTED = (
        26,
        Restart.NEVER,
        "the cluster contradicts what this node has committed",
        (
            "keep the directory, which may hold the only copy of acknowledged writes. Stop the "
            'clients, and follow "When the cluster has lost writes" in '
            "docs/operate/recovery.md"
        ),
        MarkFile.ENTRIES,
    )
    ADDRESS_UNAVAILABLE = (
        27,
        Restart.MAY_HELP,
        "the listen address is not assigned to this machine, or does not resolve",
        "wait for the network, or use an address of this machine",
    )
    UNSUPPORTED = (69, Restart.NEVER, "the command does not work on Windows", "use Linux")
