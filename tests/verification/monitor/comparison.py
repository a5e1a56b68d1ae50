"""Compares real servers, disks and entries with the abstract state.

The protocol starts every server in term 1, with entry 1 stored, committed and applied. A real term
or index of 0 therefore corresponds to 1.
"""

from collections.abc import Iterable

from huffleraft.core import ORIGIN, Configuration, Entry, EntryId, Leader, LogIndex, NodeId, Server
from huffleraft.core.invariants import Image
from spec.proof.concrete import TreeEntry
from spec.proof.state import State
from tests.verification.monitor.violation import compare, compare_at_most


def entry_at(log: TreeEntry, index: LogIndex, what: str) -> TreeEntry:
    """Return the entry of *log* at *index*. *what* describes the index in an error message."""
    compare_at_most(what, index, log.index)
    return log.at(index)


def compare_server(s: State, server: Server) -> None:
    """Compare the in-memory state of *server* with its latest write in the abstract protocol."""
    node = server.id
    _compare_stored(s, node, s.issued[node], server, "")
    compare("commit index", max(server.commit_index, 1), s.committed[node].index)
    compare("last applied index", max(server.last_applied, 1), s.applied[node].index)
    _compare_knowledge(s, server)
    if server.log.last_index:
        _compare_voters("configuration", server.configuration, s.log(node))
    if server.snapshot is not None:
        entry = entry_at(s.committed[node], server.snapshot.id.index, "snapshot's index")
        compare_id("snapshot's last entry", server.snapshot.id, entry)
        compare_at_most("last compacted index", server.log.base.index, entry.index)
        _compare_voters("snapshot's configuration", server.snapshot.configuration, entry)


def compare_disk(s: State, node: NodeId, disk: Image) -> None:
    """Compare *disk* with the last durable write of *node* in the protocol."""
    _compare_stored(s, node, s.durable[node], disk, " on the disk")


def compare_entries(what: str, entries: Iterable[Entry], log: TreeEntry) -> None:
    """Check that *log* has each of the *entries*, with the same term and contents."""
    for entry in entries:
        ours = entry_at(log, entry.index, f"index of the {what}")
        if entry.index > 1:
            compare(what, entry, Entry(ours.term, ours.index, ours.payload))


def compare_id(what: str, real: EntryId, entry: TreeEntry) -> None:
    """Compare the id of a real entry with that of an abstract one."""
    if real != ORIGIN or entry.index > 1:
        compare(what, f"{real.index}:{real.term}", f"{entry.index}:{entry.term}")


def _compare_stored(s: State, node: NodeId, write: int, real: Server | Image, where: str) -> None:
    """Compare the term, the vote and both ends of the log. Entries are compared when added."""
    compare(f"term{where}", max(real.vote.current_term, 1), s.written_term[node, write])
    compare(f"vote{where}", real.vote.voted_for, s.written_vote[node, write])
    log, base = s.written_log[node, write], real.log.base
    compare_id(f"last entry{where}", real.log.last_id, log)
    compare_id(f"last compacted entry{where}", base, log.at(base.index))


def _compare_knowledge(s: State, server: Server) -> None:
    """Check that the server overestimates neither its durable index nor its peers' logs."""
    node, disk, durable = server.id, server.disk, s.durable[server.id]
    compare_at_most("durable term", disk.vote.current_term, s.written_term[node, durable])
    logs = s.log(node), s.written_log[node, durable]
    compare(
        "last durable entry", *(entry_at(log, disk.last_index, "durable index") for log in logs)
    )
    if isinstance(server.role, Leader):
        for peer, progress in server.role.progress:
            acknowledged = s.acknowledged[peer, server.current_term]
            compare_at_most("match index", progress.match_index, acknowledged.index)


def _compare_voters(what: str, real: Configuration, log: TreeEntry) -> None:
    abstract = log.configuration
    voters = frozenset(real.old_voters or real.voters), frozenset(real.voters)
    compare(what, voters, (abstract.old_voters, abstract.voters))
