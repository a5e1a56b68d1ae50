"""Joining a cluster.

A node repeats its join request until the cluster has committed the node's role and address.

A new node sends the request to its seeds (the addresses in the `join` option), and later to every
member that it learns about. Once the node has heard from a leader, it forwards the request to the
leader over its peer connection instead. Because the request is repeated, the join still completes
if the leader or the new node crashes halfway through.

A member whose address has changed announces the new address with the same request.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import aclosing, suppress
from functools import partial
from typing import Final

import anyio

from huffleraft.client.administration import request_step
from huffleraft.client.async_transport import Http
from huffleraft.client.outcomes import OperationFailed
from huffleraft.client.retries import Operation
from huffleraft.client.state import ClientState, Patience
from huffleraft.core import Configuration, NodeId
from huffleraft.errors import (
    ChangePending,
    ConfigurationInvalid,
    HuffleraftError,
    MemberRefused,
    MemberRemoved,
    NoLeader,
    SeedsSilent,
    TransferPending,
)
from huffleraft.naming import check_advertised
from huffleraft.node import wire
from huffleraft.node.runtime.peers.network import PeerNetwork
from huffleraft.node.service.members import MemberOperations
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.tls.files import TlsFiles
from huffleraft.system.off_loop import in_thread

_log = logging.getLogger("huffleraft.node")

_PAUSE: Final = 0.1
"""The pause between two join requests, in seconds."""

_STEP_SECONDS: Final = 5.0
"""The timeout of a join request that is forwarded to the leader, in seconds."""

_SEEDS_SECONDS: Final = 2.0
"""How many seconds a joining node tries a list of endpoints before it rebuilds the list."""

_ELECTIONS: Final = 3
"""Both timeouts are at least this many times `election_min`, which is longer on slow links."""

_PENDING_TOLERATED: Final = 20
"""How many temporary refusals to ignore before logging a warning.

A few are normal after each election, and until this node has connected to the leader.
"""


async def find_cluster(
    seeds: Sequence[str], node_id: NodeId, patience: float, tls: TlsFiles | None
) -> str:
    """Ask *seeds* for their cluster's id, which the joining node stores in its data directory.

    Raises SeedsSilent if no seed responds within *patience* seconds.

    Raises MemberRefused if *node_id* is already a member. This node's data directory is empty, so
    either that member has lost its disk or two nodes have the same id.
    """
    # slow to import
    from huffleraft.client import Client  # noqa: PLC0415

    _log.info("%s is asking %s for the id of the cluster to join", node_id, ", ".join(seeds))
    async with Client(seeds, patience=Patience(total=patience), tls=tls) as client:
        try:
            roster = await client.members()
        except OperationFailed as failed:
            raise SeedsSilent(tuple(seeds), str(failed)) from None
    if any(member.node_id == node_id for member in roster.members):
        raise MemberRefused(
            f"{node_id} is already a member, but this data directory is empty: either its disk was "
            f"lost, or two nodes have the same id. Remove it "
            f"(`huffleraft cluster remove {node_id}`) and join under a new id"
        )
    return roster.cluster_id


class Joining:
    """Asks the cluster to add the node *opened* as a voter or a learner, reachable at *address*.

    A node that was opened without the `join` option does not ask to be added. It sends a request
    only if its address has changed. *network* supplies the new addresses of members that have
    moved.
    """

    def __init__(self, opened: OpenedNode, address: str, network: PeerNetwork) -> None:
        self._node = opened.node
        self._own = MemberOperations(opened, forward=True, retry=False)
        self._address = address
        self._network = network
        self._seeds = opened.seeds
        self._learner = opened.learner
        self._tls = opened.credentials.files if opened.credentials is not None else None
        self._seconds_min = _ELECTIONS * opened.settings.election_min
        self._warned = ""
        self._joined = anyio.Event()

    @classmethod
    def of(cls, opened: OpenedNode) -> Joining | None:
        """Return a `Joining` for *opened*, or None if other nodes cannot connect to it."""
        if opened.advertised is None or opened.network is None:
            return None
        return cls(opened, opened.advertised, opened.network)

    async def joined(self) -> None:
        """Wait until the node is a member with the requested role and address."""
        await self._joined.wait()

    async def run(self) -> None:
        """Repeat the join request until the node's role and address are committed.

        Raises MemberRefused or MemberRemoved if the cluster rejects the node permanently.
        """
        pending, is_member = 0, self._has_role(self._node.server.configuration)
        if is_member:  # after a restart, only a leader can say what is committed
            self._joined.set()
        while not self._is_done():
            try:
                await self._step()
            except MemberRemoved:
                raise
            except MemberRefused as refusal:
                if self._node.server.configuration.address_of(self._node.server.id) is None:
                    raise
                self._warn(str(refusal))
            except (ChangePending, NoLeader, TransferPending) as change:
                pending += 1
                if pending > _PENDING_TOLERATED:
                    self._warn(str(change))
            except HuffleraftError as error:
                self._warn(str(error))
            if not self._is_done():
                await anyio.sleep(_PAUSE)
        # A joint configuration also needs a majority of the old voters, so none may stop yet.
        while not is_member and self._node.server.configuration.is_joint:  # noqa: ASYNC110
            await anyio.sleep(_PAUSE / 10)
        self._joined.set()

    def _is_done(self) -> bool:
        server = self._node.server
        # A leader that crashes can lose an entry that it has sent but not committed.
        committed = server.log.configuration_at(server.commit_index, server.snapshot)
        return self._has_role(server.configuration) and self._has_role(committed)

    def _has_role(self, configuration: Configuration) -> bool:
        server = self._node.server
        known = configuration.address_of(server.id)
        if known is None:
            return not self._seeds  # without seeds, the node waits for a member to add it
        votes = server.id in configuration.voters
        return known == self._address and (votes or self._learner or not self._seeds)

    async def _step(self) -> None:
        server = self._node.server
        only_moves = not self._seeds and server.id in server.configuration.learners
        learner = self._learner or only_moves
        if server.leader is not None:
            change = wire.MemberChange(add=(wire.Join(self._address, learner=learner),))
            await self._own.change_members(change, timeout=max(_STEP_SECONDS, self._seconds_min))
        elif endpoints := self._endpoints():
            await self._ask(endpoints, wire.Join(self._address, server.id, learner))

    def _endpoints(self) -> list[str]:
        members = dict(self._node.server.configuration.addresses)
        members.pop(self._node.server.id, None)
        endpoints: dict[str, None] = {}
        for address in (*self._network.reached_at(), *self._seeds, *members.values()):
            with suppress(ConfigurationInvalid):  # addresses in a configuration may be invalid
                endpoints[str(check_advertised(address))] = None
        return list(endpoints)

    async def _ask(self, endpoints: Sequence[str], join: wire.Join) -> None:
        """Request one step of *join* over HTTP. `Client.join` would wait for all of them."""
        node_id = self._node.server.id
        patience = Patience(total=max(_SEEDS_SECONDS, self._seconds_min))
        state = ClientState(endpoints, patience, None)
        # With TLS, the transport reads its files when it is created.
        http = Http(None) if self._tls is None else await in_thread(partial(Http, self._tls))
        async with aclosing(http):
            try:
                await http.run(request_step(Operation(f"join {self._address}", state), join))
            except OperationFailed as failed:
                if failed.code == MemberRemoved.code:
                    raise MemberRemoved(node_id) from None
                if failed.code == MemberRefused.code:
                    raise MemberRefused(failed.attempts[-1].detail) from None
                self._warn(str(failed))

    def _warn(self, why: str) -> None:
        if why == self._warned or self._node.closed is not None:
            return
        if self._is_done():  # another request has made the change meanwhile
            return
        self._warned = why
        server = self._node.server
        known = server.configuration.address_of(server.id)
        if self._has_role(server.configuration):
            what = "has not confirmed its membership yet"
        elif known is None:
            what = "is not a member yet"
        elif known != self._address:
            what = f"has not yet registered its new address {self._address}"
            if server.leader is None:
                why += (
                    "; if the other members have moved too, set the join option to the new address "
                    "of any member"
                )
        else:
            what = "is not a voter yet"
        _log.warning("%s %s: %s", server.id, what, why)
