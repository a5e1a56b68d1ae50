"""The client of a whole cluster, for programs: it finds the leader, and repeats only what is safe.

    async with Client(["127.0.0.1:7201", "127.0.0.1:7202"]) as client:
        await client.set("a", b"1")
        read = await client.get("a")

    with SyncClient("127.0.0.1:7201,127.0.0.1:7202") as client:
        client.set("a", b"1")

What every operation promises, in both clients:

- It is asked of the node that answered last, at first of one drawn by chance, so that many clients
  spread over the endpoints; reads that may be stale take the endpoints in turn.  Redirects to the
  leader are followed, at most `Patience.hops` in a row.
- Requests that may do better at another time, or at another node, are made again after a pause
  with jitter (`retry_after_ms`, where a node advises it) until `Patience.total` is over.  A write
  that may have taken effect is sent again only under its session and with its number, so that it
  runs once.  Sessions are the client's own business: each write borrows one that no other uses.
  A change of members is sent again without one: done twice, it is done.
- A node that does not answer gets only a part of that time, if another one can be asked.
- `Patience.total` bounds the operation with everything it needs: sessions, redirects, pauses.
- It returns a typed result that says who served it, or raises OperationFailed, whose `definite`
  says whether it can have had an effect.  What can never be stored is refused before anybody is
  asked: InvalidKey, ValueTooLarge.

Any number of tasks may share a `Client`, in any number of event loops, and any number of threads a
`SyncClient`.  After a fork, the child uses connections and sessions of its own.

To be read in this order: `outcomes` (what comes back), `messages` (a request and its response),
`state` (endpoints and sessions), `retries` (how the leader is found, and what is sent again: it
knows no socket, task or thread), `key_requests`, `member_requests` and `node_requests` (what
each operation asks), `async_transport` and `sync_transport` (how a request is sent), `asynchronous`
and `synchronous` (the clients), `backup_requests` (what saves the whole state).

`Client` is imported when it is first asked for: what only tasks need takes longer to import than a
thread's whole operation.
"""

from typing import TYPE_CHECKING

from huffleraft.client.lock_sync import SyncLock
from huffleraft.client.outcomes import (
    Attempt,
    CasOutcome,
    Deleted,
    Joined,
    Leads,
    Left,
    Listed,
    Member,
    MembersChanged,
    Mismatch,
    Newcomer,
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
from huffleraft.kv.changes import Change, KeyValue
from huffleraft.kv.transactions import (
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

if TYPE_CHECKING:
    from huffleraft.client.asynchronous import Client
    from huffleraft.client.lock_async import Lock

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
    "Roster",
    "SyncClient",
    "SyncLock",
    "TakenSnapshot",
    "Transacted",
    "Transaction",
    "Upgraded",
    "Written",
]


def __getattr__(name: str) -> object:
    """`Client` and `Lock`, imported and kept here from then on (PEP 562)."""
    if name not in ("Client", "Lock"):
        raise AttributeError(f"module 'huffleraft.client' has no attribute {name!r}")
    from huffleraft.client import asynchronous  # noqa: PLC0415

    globals()[name] = found = getattr(asynchronous, name)
    return found
