"""The double-vote probe: check that a node remembers its vote after `kill -9`.

Random faults almost never expose a forgotten vote. One candidate would have to reach a node just
before it crashes, and another candidate in the same term would have to reach it just after it
restarts. So every run ends by creating that situation on purpose.

The probe starts a single node on a copy of a stopped node's data. It impersonates the node's peers,
using huffleraft's own handshake and codec:

1. As peer A, it requests a vote for a future term.
2. It kills the node as soon as the vote arrives, and then restarts the node.
3. As peer B, it requests a vote for the same term, and repeats the request until the node responds.
   A correct node refuses.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Collection, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Final

import anyio
import msgspec
from anyio.abc import SocketStream

from huffleraft.core import EntryId, NodeId, RequestVoteRequest, RequestVoteResponse, Term
from huffleraft.errors import HuffleraftError
from huffleraft.node.codec.levels import OLDEST
from huffleraft.node.runtime.clock import BoottimeClock
from huffleraft.node.runtime.peers.dialling import LOST, identify
from huffleraft.node.runtime.peers.handshake import Member
from huffleraft.node.runtime.peers.network import PeerNetwork
from huffleraft.node.settings import NodeSettings
from huffleraft.node.tls.stream import TlsStream
from jepsen_lite.machine.cluster.process import NodeNotStarted
from jepsen_lite.machine.cluster.process_events import PROCESSES_FILE
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.targets.huffleraft.clients.connection import Broken, Connection, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpRequest
from jepsen_lite.targets.huffleraft.cluster.process import NodeProcess

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from huffleraft.node.codec.peer_messages import PeerMessage
    from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
    from jepsen_lite.targets.huffleraft.cluster.config import ClusterConfig
    from jepsen_lite.targets.huffleraft.transport import Transport

NODES_MIN: Final = 3
"""The probe needs one node to test and two peers to impersonate."""

RESPONSE_SECONDS: Final = 15.0
TERMS_AHEAD: Final = 5
ASK_EVERY: Final = 0.05
"""The interval between repeated vote requests, in seconds.

The probe must repeat its request because a node ignores vote requests while it believes that a
leader may still be alive (leader stickiness).
"""

BOOT: Final = 1_000_000
"""The boot number that the probe sends in its handshake when it impersonates a peer.

A boot number counts how often a node has started. No real peer starts this many times in a run.
"""


@dataclass(frozen=True, slots=True)
class StoppedCluster:
    """The attributes of a `Cluster` that the probe needs, for nodes that ran without one."""

    nodes: Mapping[str, NodeProcess]
    addresses: Mapping[str, str]
    config: ClusterConfig
    transport: Transport


@dataclass(slots=True)
class Votes:
    """The probe's inbox for peer messages.

    It watches for the response to a vote request in *term*.
    """

    term: Term
    granted: Callable[[], None]
    answered: anyio.Event = field(default_factory=anyio.Event)
    grant: bool = False

    def receive(self, source: NodeId, message: PeerMessage) -> None:  # noqa: ARG002
        """Record a vote response for our term.

        Ignore other messages, including those of other terms.
        """
        if not isinstance(message, RequestVoteResponse) or message.term != self.term:
            return
        if message.vote_granted and not self.answered.is_set():
            self.granted()
            self.grant = True
        self.answered.set()

    def link_lost(self, peer: NodeId) -> None:
        """Ignore a lost link, which is expected when the probe kills the node."""

    @property
    def is_empty(self) -> bool:
        """Always False, so that the impersonated peer does not appear to have lost its disk."""
        return False

    @property
    def has_old_calls(self) -> bool:
        """Always False, because the probe has no log."""
        return False

    @property
    def level(self) -> int:
        """The cluster version that the probe claims to support.

        The probe claims the oldest version, because the node under test could be running at any
        cluster version.
        """
        return OLDEST

    def told_to_leave(self) -> None:
        """Ignore a notice of removal. The impersonated peer was a member when the run ended."""

    def has_left(self, node: NodeId) -> bool:  # noqa: ARG002
        """Return False, because the probe knows of no removed nodes."""
        return False


async def try_double_vote(
    cluster: Cluster | StoppedCluster, run_folder: Path, *, avoid: Collection[str]
) -> tuple[bool | None, str]:
    """Run the double-vote probe on a copy of one node, and return `(voted_twice, description)`.

    `voted_twice` is None if the probe was inconclusive. A misbehaving node never causes an
    exception. If the cluster has fewer than three nodes, or if no node has data, skip the probe and
    return `(None, "")`.

    The *cluster* must be stopped and its advertised addresses must be free, because the probe
    listens on the address of the peer that it impersonates. *avoid* names nodes that exited
    unexpectedly during the run. They might exit again, so the probe prefers to test another node.
    """
    with_data = {one for one, process in cluster.nodes.items() if process.has_data}
    if len(cluster.nodes) < NODES_MIN or not with_data:
        return None, ""
    node, first, second = sorted(
        cluster.nodes, key=lambda one: (one not in with_data, one in avoid)
    )[:NODES_MIN]
    events = Lines(run_folder / PROCESSES_FILE)
    process = cluster.nodes[node].copied(run_folder / "act", events.append)
    try:
        return await _request_both_votes(process, first, second, cluster)
    except (NodeNotStarted, NoConnection, Broken) as failure:
        reason = " ".join(str(failure).split()) or type(failure).__name__
        return None, f"{node} could not be asked for a second vote: {reason}"
    finally:
        events.close()


async def _request_both_votes(
    process: NodeProcess, first: str, second: str, cluster: Cluster | StoppedCluster
) -> tuple[bool | None, str]:
    """Request a vote for peer *first*, kill and restart the node, then request one for *second*.

    Raise NodeNotStarted if the node does not start, and NoConnection or Broken if its status cannot
    be read.
    """
    node, addresses = process.node, cluster.addresses
    credentials = cluster.transport.credentials_of
    start_seconds, within = cluster.config.start_seconds, RESPONSE_SECONDS * cluster.config.slowness
    await process.start(start_seconds)
    try:
        status = await _status(process, cluster.transport)
        cluster_id, term = str(status["cluster_id"]), int(str(status["term"])) + TERMS_AHEAD
        as_first = Member(cluster_id, first, BOOT, credentials=credentials(first))
        if not await _request_vote(as_first, addresses, process, term, within, process.signal_kill):
            return None, f"{node} did not vote for {first} in term {term}, so nothing was tested"
        await process.gone()
        await process.start(start_seconds)
        as_second = Member(cluster_id, second, BOOT, credentials=credentials(second))
        again = await _request_vote(as_second, addresses, process, term, within, lambda: None)
    finally:
        await process.kill()
    summary = f"{node} voted for {first} in term {term} and was killed; when {second} asked, it"
    if again is None:
        return None, f"{summary} did not respond"
    return (
        again,
        f"{summary} voted again" if again else f"{node} refused to vote twice after a restart",
    )


async def _request_vote(
    me: Member,
    addresses: Mapping[str, str],
    process: NodeProcess,
    term: Term,
    within: float,
    granted: Callable[[], None],
) -> bool | None:
    """Impersonate the peer *me* and request a vote in *term*.

    Return whether the vote was granted, or None on a timeout.
    """
    # Claim a log that is more up to date than any real one. Its entries are never requested.
    request = RequestVoteRequest(me.node_id, term, EntryId(term, 1_000_000_000))
    votes = Votes(term, granted)
    try:
        # The node refuses a peer with the wrong storage identity, but reports the right one.
        shown = (await identify(me, f"127.0.0.1:{process.port}", within)).introduction
    except HuffleraftError:
        return None
    me = replace(me, storage=shown.receiver_storage if shown else 0)
    async with _network_as(me, addresses, process, votes) as network:
        with anyio.move_on_after(within):
            while not votes.answered.is_set():
                network.send(process.node, request)
                with anyio.move_on_after(ASK_EVERY):
                    await votes.answered.wait()
    return votes.grant if votes.answered.is_set() else None


@asynccontextmanager
async def _network_as(
    me: Member, addresses: Mapping[str, str], process: NodeProcess, votes: Votes
) -> AsyncIterator[PeerNetwork]:
    """Impersonate the peer *me* by running huffleraft's real peer network at its address."""
    host, _, port = addresses[me.node_id].rpartition(":")
    network = PeerNetwork(me, settings=NodeSettings(), clock=BoottimeClock(), dice=Random().uniform)
    listener = await anyio.create_tcp_listener(
        local_host=host, local_port=int(port), reuse_port=False
    )

    async def serve(stream: SocketStream) -> None:
        async with stream:
            if me.credentials is None:
                await network.serve_peer(stream)
                return
            try:
                secured = await TlsStream.accept(stream, me.credentials.contexts.server)
            except (*LOST, ssl.SSLError):  # the node was killed during the handshake
                return
            await network.serve_peer(secured)

    async with listener, anyio.create_task_group() as tasks:
        network.connect({process.node: f"127.0.0.1:{process.port}"})
        await tasks.start(network.run, votes)
        tasks.start_soon(listener.serve, serve)
        yield network
        tasks.cancel_scope.cancel()


async def _status(process: NodeProcess, transport: Transport) -> Mapping[str, object]:
    connection = await Connection.open(f"127.0.0.1:{process.port}", transport.context)
    try:
        response = await connection.exchange(HttpRequest("GET", "/v1/status"))
    finally:
        await connection.close()
    found: Mapping[str, object] = msgspec.json.decode(response.body)
    return found
