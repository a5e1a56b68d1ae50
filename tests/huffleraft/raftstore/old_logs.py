"""Builds the disks that a cluster of an older version would have left. No node can create one."""

from huffleraft.core import Configuration, Entry, Vote
from huffleraft.node.classes.messages import encode_entry
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.lifecycle.bootstrap import Bootstrap
from tests.huffleraft.node.classes.replica import call

THREE = {node: f"{node}.invalid:1" for node in ("n1", "n2", "n3")}


def old_disks(level, commands=(), members=THREE, kind=None):
    """Return each member's disk, whose log has the *commands* and has not been applied."""
    configuration = Configuration.of(members, level=level, machine=kind.__name__ if kind else "")
    later = [Entry(2, index, one) for index, one in enumerate([None, *commands], 2)]
    disks = {}
    for node in members:
        found = Bootstrap(node, "huffleraft", configuration).founding
        entries = [*found.entries, *later]
        disks[node] = MemoryDisk(identity=found.identity, vote=Vote(2, None), entries=entries)
    return disks


def old_disk(level, commands=(), kind=None):
    """Return the disk of a cluster whose only member is n1."""
    return old_disks(level, commands, {"n1": THREE["n1"]}, kind)["n1"]


def logged_call(kind, name, *arguments):
    """Return a call of a class as the cluster versions 5 to 8 have logged it."""
    return encode_entry(call(kind, name, *arguments), 0.0, 1e9)
