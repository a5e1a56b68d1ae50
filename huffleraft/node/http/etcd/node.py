"""Helpers shared by all etcd handlers: response headers, time limits and running transactions."""

from __future__ import annotations

from functools import partial
from hashlib import sha256
from typing import Final

import anyio

from huffleraft.core.types import LogIndex, NodeId
from huffleraft.node.http.access_leases import require_leases_within
from huffleraft.node.http.change_streams import require_within
from huffleraft.node.http.etcd.messages import Message, message
from huffleraft.node.http.etcd.refusals import TIMED_OUT, Code, Refusal
from huffleraft.node.http.messages import Request
from huffleraft.node.kv.results import Transacted
from huffleraft.node.kv.transactions import Step, Transaction, named_keys
from huffleraft.node.machine.ranges import Range
from huffleraft.node.service.service import Service

TIMEOUT_SECONDS: Final = 1.5
"""The time limit for a request.

It is short because etcd clients soon give up and try the next node, and an error is more useful to
them than no response.
"""


class Deadline:
    """One time limit that all operations of a request share. It starts when it is created."""

    def __init__(self) -> None:
        self._end = anyio.current_time() + TIMEOUT_SECONDS

    def seconds_left(self) -> float:
        """Return the timeout for the next operation. Raise Refusal if no time is left."""
        left = self._end - anyio.current_time()
        if left <= 0:
            raise Refusal(Code.UNAVAILABLE, TIMED_OUT)
        return left


def numeric_id(name: NodeId) -> int:
    """Convert a node id or cluster id to the nonzero number that etcd clients expect as an id."""
    return int.from_bytes(sha256(name.encode()).digest()[:8]) or 1


class EtcdNode:
    """The local node, as the etcd handlers use it."""

    def __init__(self, api: Service) -> None:
        self.api = api
        self._has_caught_up = False

    def header(self, revision: LogIndex = 0) -> Message:
        """Build the `header` field of an etcd response."""
        return message(
            cluster_id=numeric_id(self.api.cluster_identity or self.api.members().cluster_id),
            member_id=numeric_id(self.api.node_id),
            revision=revision,
            raft_term=self.api.term,
        )

    async def admit(self, request: Request, work: Transaction | Range, deadline: Deadline) -> None:
        """Wait until *request* may run a transaction or read a range. See `Gate.admit`."""
        if request.gate is not None:
            estimate, writes = partial(self.api.cost, work), isinstance(work, Transaction)
            await request.gate.admit(estimate, deadline.seconds_left() / 2, writes=writes)

    async def do(self, request: Request, step: Step) -> Transacted:
        """Run a transaction that consists of one *step*. See `run` for the errors raised."""
        return await self.run(request, Transaction(then=(step,)), Deadline())

    async def run(
        self, request: Request, transaction: Transaction, deadline: Deadline
    ) -> Transacted:
        """Run *transaction* on behalf of the client that sent *request*.

        Raise Forbidden if it uses keys outside the client's prefix. Otherwise raise the same errors
        as `Coordination.transact`.
        """
        for keys in named_keys(transaction) if request.prefix else ():
            require_within(keys, request.prefix)
        await require_leases_within(
            self.api.patient, transaction, request.prefix, deadline.seconds_left()
        )
        await self.admit(request, transaction, deadline)
        outcome = await self.api.patient.transact(
            transaction, timeout=deadline.seconds_left(), prefix=request.prefix
        )
        return outcome.result

    async def require_caught_up(self) -> None:
        """Wait until this node has caught up with the cluster for the first time since it started.

        Right after a restart, a node's state may be older than the state that it served before.
        Once the node has caught up, later calls return at once. If the node cannot catch up in
        time, this method raises the same errors as a linearizable read.
        """
        if not self._has_caught_up:
            await self.api.patient.catch_up(TIMEOUT_SECONDS)
            self._has_caught_up = True
