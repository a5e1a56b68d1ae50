"""Python clients for a cluster. They find the leader, and retry a request only when that is safe.

    async with Client(["127.0.0.1:7201", "127.0.0.1:7202"]) as client:
        await client.set("a", b"1")
        read = await client.get("a")

    with SyncClient("127.0.0.1:7201,127.0.0.1:7202") as client:
        client.set("a", b"1")

Operations behave the same way in both clients:

- A request goes to the node that responded last. A new client starts with a random node, which
  spreads clients across the endpoints. Stale reads use the endpoints in rotation. Redirects to the
  leader are followed, at most `Patience.hops` in a row.
- After a temporary failure, the client pauses and retries. The pause has jitter, and is based on
  the node's `retry_after_ms` if there is one.
- A write whose outcome is unknown is retried only with the same session and sequence number, so it
  is applied at most once. The client manages sessions itself, and never uses a session for two
  writes at the same time. Membership changes are idempotent, and are retried without a session.
- If a node does not respond and there is another node to try, the client tries the other node well
  before the operation times out.
- `Patience.total` limits the whole operation, including redirects, pauses, registering a session
  and waiting for a membership change.
- Most operations return an `Outcome`, which records which node served them. A failed operation
  raises OperationFailed, whose `definite` is true if the operation certainly had no effect.
  InvalidKey and ValueTooLarge are raised before anything is sent.

Any number of tasks can share a `Client`, even across event loops, and any number of threads can
share a `SyncClient`. A forked child process opens its own connections and sessions.

A good order for reading the modules:

1. `outcomes` has the result types, which embedded nodes share, and
   `messages` defines HTTP requests and responses.
2. `state` holds the endpoints and sessions.
3. `retries` finds the leader and decides what to retry, without doing any I/O.
4. `async_transport` and `sync_transport` send the requests.
5. `asynchronous` and `cluster_operations` define the operations of `Client`. `repeating` waits
   for a membership change. `synchronous` is generated from these three.

`Client` is imported on first use, because importing the async libraries takes longer than a whole
operation of `SyncClient`.
"""

from typing import TYPE_CHECKING

from huffleraft.client.locking.sync_lock import SyncLock
from huffleraft.client.outcomes import (
    Attempt,
    CasOutcome,
    Deleted,
    Joined,
    Leads,
    Left,
    Listed,
    MembersChanged,
    Mismatch,
    OperationFailed,
    Outcome,
    Page,
    Read,
    Roster,
    TakenSnapshot,
    Transacted,
    Upgraded,
    Written,
)
from huffleraft.client.state import Patience
from huffleraft.client.synchronous import SyncClient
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

if TYPE_CHECKING:
    from huffleraft.client.asynchronous import Client
    from huffleraft.client.locking.async_lock import Lock

__all__ = [
    "Acquire",
    "Add",
    "Attempt",
    "CasOutcome",
    "Change",
    "Client",
    "Compare",
    "Delete",
    "Deleted",
    "Done",
    "End",
    "Get",
    "Grant",
    "Joined",
    "KeyValue",
    "Leads",
    "Left",
    "Listed",
    "Lock",
    "Member",
    "MembersChanged",
    "Mismatch",
    "Newcomer",
    "OperationFailed",
    "Outcome",
    "Page",
    "Patience",
    "Put",
    "Read",
    "Readiness",
    "Roster",
    "SyncClient",
    "SyncLock",
    "TakenSnapshot",
    "Transacted",
    "Transaction",
    "Upgraded",
    "Written",
]


if not TYPE_CHECKING:  # A type checker that saw this function would accept misspelled names.

    def __getattr__(name: str) -> object:
        """Import `Client` or `Lock` on first use, and cache it in this module (PEP 562)."""
        if name not in ("Client", "Lock"):
            raise AttributeError(f"module 'huffleraft.client' has no attribute {name!r}")
        from huffleraft.client import asynchronous  # noqa: PLC0415

        globals()[name] = found = getattr(asynchronous, name)
        return found
