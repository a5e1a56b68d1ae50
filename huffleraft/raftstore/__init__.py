"""Run a complete node inside your own program.

`RaftStore` is a node of a replicated key-value store, and `RaftMachine` is a node that replicates
an instance of your own class. For tests, `MemoryCluster` runs a cluster of such nodes in memory.
This package also exports the types that their methods take and return.

The operations differ from those of the clients in a few ways:

- A failed request raises a specific error, such as `NoSuchMember`, where a client usually raises
  `OperationFailed` with the same `code`. Locks raise `OperationFailed` here too.
- `transfer_leadership` returns the new leader's id, and `remove` and `upgrade` return None.
- Results have no `attempts`, and the result of `delete` has `existed`.
- `renew` accepts a negative lease id.

A closing node spends up to a tenth of `stop_timeout` on removing its waiters from the queues of
locks. After the block of a synchronous store has exited, `Stopping` is also a RuntimeError.

The modules `node`, `operations` and `machine_operations` define the async methods, which call
`huffleraft.node.service`. The blocking versions in `sync` are generated from these three modules.
`lifecycle` opens, runs and closes a node in the task of its `Owner`, which `context_manager` starts
and stops. `restore` builds a new cluster from a backup.
"""

from huffleraft.client.locking.async_lock import Lock
from huffleraft.client.locking.sync_lock import SyncLock
from huffleraft.node.consistency import Consistency, Staleness
from huffleraft.node.kv.change_iterators import AsyncChanges
from huffleraft.node.kv.changes import Change, KeyValue
from huffleraft.node.kv.queries import Found, Listed, Missing, Page
from huffleraft.node.kv.results import CasMismatch, Changed, Removed, Transacted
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
from huffleraft.node.service.results import Joined, MembersChanged, Roster, TakenSnapshot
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
    "CasMismatch",
    "Change",
    "Changed",
    "Compare",
    "Consistency",
    "Delete",
    "Done",
    "End",
    "Found",
    "Get",
    "Grant",
    "Joined",
    "KeyValue",
    "Leadership",
    "Listed",
    "Lock",
    "Member",
    "MembersChanged",
    "MemoryCluster",
    "Missing",
    "Newcomer",
    "Page",
    "Put",
    "RaftMachine",
    "RaftStore",
    "Readiness",
    "Removed",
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
]
