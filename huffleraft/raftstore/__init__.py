"""Run a complete node inside your own program.

`RaftStore` is a node of a replicated key-value store, and `RaftMachine` is a node that replicates
an instance of your own class. For tests, `MemoryCluster` runs a cluster of such nodes in memory.
This package also exports the types that their methods take and return.

A node has the operations of the clients, and returns the same classes. What still differs, mainly
the errors and the timeouts, is listed under "A client or an embedded node" in
docs/store/clients.md.

A closing node spends up to a tenth of `stop_timeout` on removing its waiters from the queues of
locks.

The modules `node`, `operations` and `machine_operations` define the async methods, which call
`huffleraft.node.service`. The blocking versions in `sync` are generated from these three modules.
`lifecycle` opens, runs and closes a node in the task of its `Owner`, which `context_manager` starts
and stops. `restore` builds a new cluster from a backup.
"""

from huffleraft.client.locking.async_lock import Lock
from huffleraft.client.locking.sync_lock import SyncLock
from huffleraft.client.outcomes import (
    CasOutcome,
    Deleted,
    Joined,
    Leads,
    Left,
    Listed,
    MembersChanged,
    Mismatch,
    Page,
    Read,
    Roster,
    TakenSnapshot,
    Transacted,
    Upgraded,
    Written,
)
from huffleraft.node.consistency import Consistency, Staleness
from huffleraft.node.kv.change_iterators import AsyncChanges
from huffleraft.node.kv.changes import Change, KeyValue
from huffleraft.node.kv.transactions import (
    Acquire,
    Add,
    Compare,
    Delete,
    Done,
    End,
    Get,
    Grant,
    Put,
    Transaction,
)
from huffleraft.node.service.values import Member, Newcomer, Readiness
from huffleraft.raftstore.leadership import Leadership, SyncLeadership
from huffleraft.raftstore.machine import RaftMachine
from huffleraft.raftstore.memory_cluster import MemoryCluster, SyncMemoryCluster
from huffleraft.raftstore.store import RaftStore
from huffleraft.raftstore.sync import SyncRaftMachine, SyncRaftStore

__all__ = [
    "Acquire",
    "Add",
    "AsyncChanges",
    "CasOutcome",
    "Change",
    "Compare",
    "Consistency",
    "Delete",
    "Deleted",
    "Done",
    "End",
    "Get",
    "Grant",
    "Joined",
    "KeyValue",
    "Leadership",
    "Leads",
    "Left",
    "Listed",
    "Lock",
    "Member",
    "MembersChanged",
    "MemoryCluster",
    "Mismatch",
    "Newcomer",
    "Page",
    "Put",
    "RaftMachine",
    "RaftStore",
    "Read",
    "Readiness",
    "Roster",
    "Staleness",
    "SyncLeadership",
    "SyncLock",
    "SyncMemoryCluster",
    "SyncRaftMachine",
    "SyncRaftStore",
    "TakenSnapshot",
    "Transacted",
    "Transaction",
    "Upgraded",
    "Written",
]
