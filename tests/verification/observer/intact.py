"""IntactQuorum: the guards against lost storage must spare a quorum that has lost nothing.

A member is *intact* if it runs on its own latest storage, and that holds every committed entry.
While the intact members are a quorum, none of them may refuse another, be marked, or be halted by
a peer. This module knows only the disks and the committed entries, and nothing of the gate.
"""

from collections.abc import Mapping

from huffleraft.core import Configuration, Entry, HaltCause, Log, NodeId
from huffleraft.core.invariants import History
from tests.verification.observer.disks import Disk

CAUSED_BY_PEERS = (HaltCause.ENTRIES_LOST, HaltCause.CONTRADICTION, HaltCause.WRONG_CLUSTER)


def is_accusation(cause: HaltCause, history: History) -> bool:
    """Whether an intact quorum must be spared a halt with this *cause*.

    Until a cluster has a command, neither of two differing bootstraps is the right one.
    """
    if cause is HaltCause.WRONG_CLUSTER:
        return any(isinstance(entry.payload, bytes) for entry, _ in history.committed)
    return cause in CAUSED_BY_PEERS


def holds(log: Log, entry: Entry) -> bool:
    """Whether *log* has *entry*, or starts right after it."""
    if log.first_index <= entry.index <= log.last_index:
        return log[entry.index] == entry  # older copies can use a term twice
    return log.base == entry.id


def intact_quorum(disks: Mapping[NodeId, Disk], history: History) -> set[NodeId]:
    """Return the members whose *disks* hold every committed entry, or none if they are too few."""
    entries = [entry for entry, _ in history.committed]
    if not entries:
        return set()
    members = [one.payload for one in entries if isinstance(one.payload, Configuration)][-1]
    intact = {node for node, disk in disks.items() if holds(disk.image.log, entries[-1])}
    return intact.intersection(members.members) if members.is_quorum(intact) else set()
