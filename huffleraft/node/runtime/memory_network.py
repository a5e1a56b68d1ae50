"""An in-process network, for tests and for running a whole cluster in one program.

Messages are immutable values, so they are passed on without being serialized. Each message is
either delivered immediately or dropped. Delaying, duplicating and reordering messages is left to
the simulators.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from anyio.lowlevel import current_token

from huffleraft.core.types import NodeId
from huffleraft.node.codec.peer_messages import PeerMessage
from huffleraft.node.ports import Inbox


class MemoryHub:
    """Connects the nodes of one process, which may run in different threads.

    `cut`, `isolate` and `heal` simulate network faults, and may be called from any thread.
    """

    def __init__(self) -> None:
        self._inboxes: dict[NodeId, Inbox] = {}
        self._loops: dict[NodeId, _Loop] = {}
        self._peers: dict[NodeId, frozenset[NodeId]] = {}
        self._cut: set[tuple[NodeId, NodeId]] = set()

    def network(self, node: NodeId) -> MemoryNetwork:
        """Return the `Network` through which *node* sends its messages."""
        return MemoryNetwork(self, node)

    def attach(self, node: NodeId, inbox: Inbox) -> None:
        """Make *node* reachable, and exchange its promise not to vote with the other nodes.

        Its *inbox* will be called in the thread that calls this method.
        """
        self._loops[node] = _Loop()
        self._inboxes[node] = inbox
        for peer, other in self._inboxes.copy().items():
            if peer != node:
                inbox.peer_promised(peer, other.promise)
                self._loops[peer].call(other.peer_promised, node, inbox.promise)

    def detach(self, node: NodeId) -> None:
        """Make *node* unreachable, and notify the other nodes that their links to it are lost."""
        if self._inboxes.pop(node, None) is not None:
            for other, inbox in self._inboxes.copy().items():
                self._loops[other].call(inbox.link_lost, node)

    def cut(self, source: NodeId, to: NodeId) -> None:
        """Silently drop all messages from *source* to *to*, until `heal`."""
        self._cut.add((source, to))

    def isolate(self, node: NodeId) -> None:
        """Cut *node* off in both directions from all other nodes, including stopped ones."""
        peers = self._peers.copy()
        for other in set(self._loops.copy()).union(peers, *peers.values()) - {node}:
            self.cut(node, other)
            self.cut(other, node)

    def heal(self) -> None:
        """Restore all the links that `cut` and `isolate` have blocked."""
        self._cut.clear()

    def is_cut(self, one: NodeId, other: NodeId) -> bool:
        """Return whether messages between the two nodes are dropped in at least one direction."""
        return (one, other) in self._cut or (other, one) in self._cut

    def keep(self, node: NodeId, peers: Iterable[NodeId]) -> None:
        """Record that *node* has links to *peers*, replacing its previous links."""
        self._peers[node] = frozenset(peers)

    def attached(self, node: NodeId) -> bool:
        """Return whether *node* is currently attached to the hub."""
        return node in self._inboxes

    def linked(self, source: NodeId, to: NodeId) -> bool:
        """Return whether either node lists the other as a peer. Such a link works both ways."""
        return to in self._peers.get(source, ()) or source in self._peers.get(to, ())

    def deliver(self, source: NodeId, to: NodeId, message: PeerMessage) -> bool:
        """Deliver *message*. Return False if the sender or the recipient is not attached.

        If the link has been cut, drop the message but still return True.
        """
        inbox = self._inboxes.get(to)
        if inbox is None or source not in self._inboxes:
            return False
        if (source, to) not in self._cut:
            self._loops[to].call(inbox.receive, source, message)
        return True


class _Loop:
    """A handle on the event loop of the thread that created this object."""

    def __init__(self) -> None:
        self._thread = threading.get_ident()
        self._call_soon: Callable[..., object] | None = None
        with suppress(RuntimeError):  # without a running event loop, calls are made directly
            token: Any = current_token().native_token
            is_asyncio = isinstance(token, asyncio.AbstractEventLoop)
            self._call_soon = token.call_soon_threadsafe if is_asyncio else token.run_sync_soon

    def call(self, function: Callable[..., None], *arguments: object) -> None:
        """Call *function* in the event loop's thread.

        The call is immediate if the caller is already in that thread, and is scheduled otherwise.
        """
        if self._call_soon is None or threading.get_ident() == self._thread:
            function(*arguments)
        else:
            with suppress(RuntimeError):  # the loop has just closed, so the message is lost
                self._call_soon(function, *arguments)


class MemoryNetwork:
    """One node's connection to a `MemoryHub`. It implements the `Network` protocol."""

    def __init__(self, hub: MemoryHub, node: NodeId) -> None:
        self._hub = hub
        self._node = node

    def send(self, to: NodeId, message: PeerMessage) -> bool:
        """Deliver *message* now.

        Return False if *to* is not attached, or there is no link to it.
        """
        linked = self._hub.linked(self._node, to)
        return linked and self._hub.deliver(self._node, to, message)

    def reaches(self, peer: NodeId) -> bool:
        """Return whether *peer* is attached to the hub, even if the link to it has been cut.

        As on a real network, a node cannot tell that a link is dropping its messages.
        """
        return self._hub.attached(peer)

    def may_keep_leases(self, peer: NodeId) -> bool:  # noqa: ARG002
        """Return True, because the hub does not know the peer's settings."""
        return True

    def connect(self, addresses: Mapping[NodeId, str]) -> None:
        """Replace this node's links with links to the given peers. The addresses are ignored."""
        self._hub.keep(self._node, addresses)
