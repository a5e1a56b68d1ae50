#!/usr/bin/env python3
"""A node for the workload lin-kv: huffleraft's Raft, with Maelstrom's messages as its network.

Its journal is in the working directory, so it tolerates kills as well as network faults. See
docs/embed/core.md for the loop in `advance`.
"""

import asyncio
import json
import logging
import sys
from base64 import b64decode, b64encode
from functools import lru_cache
from pathlib import Path

# Find huffleraft even if it is not installed.
sys.path.append(str(Path(__file__).resolve().parents[2]))

from node import (
    KEY_DOES_NOT_EXIST,
    PRECONDITION_FAILED,
    TEMPORARILY_UNAVAILABLE,
    TIMEOUT,
    Body,
    Node,
    RequestError,
)

from huffleraft.core import Halt, ReadReady, Rejected, Reply, Unknown
from huffleraft.driver import ApplyCommand, DecodeError, Replica, now
from huffleraft.journal_file import JournalFile

node = Node()
journal = JournalFile("journal")
replica: Replica
store: dict[int, int] = {}
pending: dict[int, asyncio.Future[RequestError | None]] = {}
warn_once = lru_cache(logging.getLogger(__name__).warning)


@node.on
async def init(_: Body) -> None:
    """Start from the journal. A node's id is also its address."""
    global replica  # noqa: PLW0603
    replica = Replica(node.id, journal.read(), now(), members={one: one for one in node.ids})


@node.on
async def packet(message: Body) -> None:
    """Receive a packet from a peer."""
    try:
        replica.receive(b64decode(message["data"]), now())
    except DecodeError as error:
        warn_once(f"refused a packet: {error}")
    advance()


@node.on
async def read(request: Body) -> Body:
    """Wait until the store is up to date, and read it. Any member can do this."""
    await outcome_of(replica.read(now()))
    if request["key"] not in store:
        raise RequestError(KEY_DOES_NOT_EXIST, "the key does not exist")
    return {"value": store[request["key"]]}


@node.on
async def write(request: Body) -> None:
    """Commit a write or a cas. A follower forwards it to the leader, but only once."""
    leader = replica.server.leader
    if leader is None or leader == node.id or "forwarded" in request:
        await outcome_of(replica.propose(json.dumps(request).encode(), now()))
    else:
        await node.call(leader, request | {"forwarded": True}, seconds=0.8)


@node.on
async def cas(request: Body) -> None:
    """Commit a cas. Its comparison happens in `apply`."""
    await write(request)


def apply(command: Body) -> RequestError | None:
    """Apply a committed command to the store. Return its error, if it has one."""
    key = command["key"]
    if command["type"] == "write":
        store[key] = command["value"]
    elif key not in store:
        return RequestError(KEY_DOES_NOT_EXIST, "the key does not exist")
    elif store[key] != command["from"]:
        return RequestError(PRECONDITION_FAILED, f"the value is {store[key]}")
    else:
        store[key] = command["to"]
    return None


async def outcome_of(ref: int) -> None:
    """Wait for the replica's request *ref* to finish, and raise its error if it has one."""
    finished = pending[ref] = asyncio.get_running_loop().create_future()
    advance()
    if error := await finished:
        raise error


def advance() -> None:
    """Let the replica's timers expire, and carry out everything that it asks for."""
    replica.tick(now())
    while record := replica.next_write():
        journal.write(record.data, record.replaces)  # an OSError crashes the node, which is safe
        replica.written(record, now())
    for peer, data in replica.outgoing():
        node.send(peer, {"type": "packet", "data": b64encode(data).decode()})
    for result in replica.results():
        match result:
            case ApplyCommand(command=command, ref=ref):
                finish(ref, apply(json.loads(command)))
            case ReadReady(ref=ref):
                finish(ref, None)
            case Reply(ref=ref, outcome=Rejected(reason=reason)):
                finish(ref, RequestError(TEMPORARILY_UNAVAILABLE, reason.name))
            case Reply(ref=ref, outcome=Unknown()):
                finish(ref, RequestError(TIMEOUT, "the leader stepped down"))
            case Halt(reason=reason):
                raise RuntimeError(reason)
            case _:
                pass  # a commit was already reported with its command, and there are no snapshots


def finish(ref: int | None, error: RequestError | None) -> None:
    """Wake the handler that waits for *ref*, if it is on this node."""
    if ref in pending:
        pending.pop(ref).set_result(error)


node.every(0.02, advance)
node.run()
