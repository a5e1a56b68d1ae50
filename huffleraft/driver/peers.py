"""Decides whose packets a `Replica` accepts, and names the sender in each one that it sends. O6"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import Final

from huffleraft import core
from huffleraft.core import HaltCause, NodeId
from huffleraft.driver.addresses import Addresses
from huffleraft.driver.disk import DiskImage
from huffleraft.driver.driver import Driver
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.frames import PACKET_FORMAT
from huffleraft.driver.identity import Mismatch, check_passport, explain_duplicate, passport_for
from huffleraft.driver.origins import check_origin, find_origin, has_something_to_lose
from huffleraft.driver.overlaps import Overlaps, challenge_for
from huffleraft.driver.packets import (
    Body,
    Greeting,
    Packet,
    PacketEncoder,
    ProbeAnswer,
    Sender,
    SnapshotChunk,
    encode_packet,
    encode_probe,
    encode_route,
)
from huffleraft.driver.peer_formats import PeerFormat
from huffleraft.driver.promises import promise_of
from huffleraft.driver.timers import NEVER

_NON_MEMBERS_MAX: Final = 256

_REFUSAL_TIMEOUTS: Final = 10
"""For how many election timeouts a peer is reported after its last refused packet."""


@dataclass(slots=True)
class _Peer:
    """A record of the processes that use one node id."""

    format: PeerFormat = field(default_factory=PeerFormat)
    unsent: Body | None = None  # the last message that waits for the format
    route: bytes = b""  # the start of our packets, if it has been encoded
    next_greeting: float = -NEVER
    overlaps: Overlaps = field(default_factory=Overlaps)
    # The last packet that was admitted.
    sender: Sender | None = None
    address: str = ""
    asked_at: float = NEVER  # when its sender was first greeted after that, because of a rival
    is_checked: bool = False  # against the present configuration
    # The last packets that were not.
    rival: int | None = None  # the nonce of a process that was reported as a copy
    refusal: tuple[str, float] | None = None  # the cause, and until when it is reported


class Peers:
    """The network side of a `Replica`. Call `refresh` after the driver has taken a step."""

    def __init__(self, driver: Driver, disk: DiskImage, address: str, nonce: int) -> None:
        self._driver, self._id, self._cluster = driver, disk.node_id, disk.cluster
        self._nonce = nonce
        self._peers: dict[NodeId, _Peer] = {}
        self._encoder = PacketEncoder()
        self._configuration = driver.server.configuration
        self._is_ready, self._is_started, self._now = True, False, -NEVER
        self.addresses = Addresses(disk.node_id, address)
        self.origin = find_origin(disk)
        self.storages = {disk.node_id: disk.storage}
        """The storage identities of this member, and of the members that it has admitted."""
        self.outgoing: deque[tuple[str, bytes]] = deque()

    def start(self) -> None:
        """Start sending. No peer may see a boot number or identity before it is durable (O6)."""
        self._is_started = True
        for node in self._driver.server.peers:
            self._greet_again(node, self.addresses.of(node))

    def refresh(self, now: float, *, is_ready: bool) -> None:
        """Take note of the time, and of any change in what this member says about itself."""
        self._now, configuration = now, self._driver.server.membership.configuration
        if configuration is not self._configuration or is_ready != self._is_ready:
            self._configuration, self._is_ready = configuration, is_ready
            self._driver.set_ready(is_ready, now)
            self._forget_passports()

    def configure(self, change: core.ConfigurationChanged) -> None:
        """Use the addresses of a new configuration."""
        self.addresses.configure(change, self._driver.server.membership.index)
        self._forget_passports()

    @property
    def refusals(self) -> dict[NodeId, str]:
        """The peers whose packets were refused lately, each with the cause."""
        found = {node: peer.refusal for node, peer in self._peers.items() if peer.refusal}
        return {node: cause for node, (cause, until) in found.items() if self._now < until}

    def _forget_passports(self) -> None:
        for node, peer in self._peers.items():
            peer.route, peer.is_checked = b"", False
            if self._is_recorded(node):
                peer.format.version = PACKET_FORMAT

    def _is_recorded(self, node: NodeId) -> bool:
        known = self._driver.server.configuration.identities
        return bool(known and known.storage_of(node))

    def _add(self, node: NodeId) -> _Peer:
        members = set(self._driver.server.peers)
        if len(self._peers) >= len(members) + _NON_MEMBERS_MAX:
            del self._peers[next(one for one in self._peers if one not in members)]
        self._peers[node] = _Peer(PeerFormat(PACKET_FORMAT if self._is_recorded(node) else None))
        return self._peers[node]

    # Receiving.

    def admit(self, packet: Packet, now: float) -> bool:
        """Return whether to handle the body of *packet*. A greeting is answered here.

        Raises DecodeError if the sender is a stranger, and halts the server if it is one itself.
        """
        self._now, body, node = now, packet.body, packet.body.source
        if node == self._id:
            return False
        peer = self._peers.get(node) or self._add(node)
        if not (peer.is_checked and packet.sender is peer.sender):
            peer.format.learn(packet)
            if not self._check(node, peer, packet):
                return False
            self._accept(node, peer, packet)
        peer.asked_at = NEVER
        self.addresses.heard(node, packet.reply_address)
        if isinstance(body, Greeting):
            peer.overlaps.learn(packet)
            if body.wants_answer:
                self._greet(node, self.addresses.of(node), body.challenge, wants_answer=False)
        if peer.unsent is not None:
            self.send(node, peer.unsent)
        return True

    def _check(self, node: NodeId, peer: _Peer, packet: Packet) -> bool:
        server, sender = self._driver.server, packet.sender
        leads = isinstance(packet.body, core.AppendEntriesRequest | SnapshotChunk)
        if sender is None and peer.format.version != 1:
            self._ask_for_identity(node, peer, packet)
        elif cause := check_origin(server, self.origin, node, packet.origin, leads=leads):
            # A member that has not begun halts, so that it cannot form a second cluster.
            halt = None if has_something_to_lose(server) else HaltCause.WRONG_CLUSTER
            self._refuse(node, peer, packet, cause, halt)
        elif sender is None:
            return True
        elif found := check_passport(server, self.storages[self._id], node, sender.passport):
            halt = HaltCause.ENTRIES_LOST if found is Mismatch.SELF_REPLACED else None
            self._refuse(node, peer, packet, found.explain(self._id, node), halt)
        else:
            return not self._is_rival(node, peer, packet, sender.passport.nonce)
        return False

    def _ask_for_identity(self, node: NodeId, peer: _Peer, packet: Packet) -> None:
        """Respond to a packet of format 1 from a peer that is not known to be limited to it."""
        is_next_step = isinstance(packet.body, Greeting if peer.format.version else ProbeAnswer)
        if is_next_step and peer.refusal is None:
            self._greet(node, self._return_addresses(packet), wants_answer=True)
        else:
            self._greet_again(node, self._return_addresses(packet))

    def _is_rival(self, node: NodeId, peer: _Peer, packet: Packet, nonce: int) -> bool:
        """Whether *packet* is from a second process, at another address, while the first runs.

        Followers send each other no messages, so the first is asked whether it runs. A member
        that has just moved looks like a rival too, so one is reported only once both have answered.
        """
        timing, configured = self._driver.timing, self._configuration.address_of(node)
        first = peer.sender.passport.nonce if peer.sender else nonce
        if nonce == first or packet.reply_address in ("", peer.address, configured):
            return False
        if self._now >= peer.asked_at + timing.election_min:
            return False
        if self._greet_again(node, self._return_addresses(packet), challenge_for(first, nonce)):
            peer.asked_at = min(peer.asked_at, self._now)
        peer.overlaps.learn(packet)
        if peer.overlaps.ran_together(first, nonce):
            peer.rival = nonce
            cause = explain_duplicate(node, packet.reply_address)
            self._refuse(node, peer, packet, cause, None)
        return True

    def _refuse(
        self, node: NodeId, peer: _Peer, packet: Packet, cause: str, halt: HaltCause | None
    ) -> None:
        peer.refusal = cause, self._now + _REFUSAL_TIMEOUTS * self._driver.timing.election_max
        if packet.sender is None:  # it must show its origin again before any message counts
            peer.format = PeerFormat()
        if not isinstance(packet.body, Greeting) or packet.body.wants_answer:
            # This lets the other side see the mismatch too.
            self._greet(node, self._return_addresses(packet), wants_answer=False)
        if halt is None:
            raise DecodeError(f"the packets of node {node!r} are refused: {cause}")
        self._driver.handle(core.StopRequested(cause, halt), self._now)

    def _accept(self, node: NodeId, peer: _Peer, packet: Packet) -> None:
        driver, sender = self._driver, packet.sender
        if not self.origin.number and packet.origin.number and node == driver.server.leader:
            self.origin = packet.origin
            self._forget_passports()
        if sender and sender.passport.nonce == peer.rival:
            peer.rival = peer.refusal = None
        peer.sender, peer.address, peer.is_checked = sender, packet.reply_address, bool(sender)
        if node in self._configuration.members:
            driver.peer_promised(node, sender.passport.promise if sender else 0.0, self._now)
            driver.peer_ready(node, sender is None or sender.is_ready)
            if sender:
                self.storages[node] = sender.passport.storage

    def _return_addresses(self, packet: Packet) -> tuple[str, ...]:
        """Return where to answer a packet whose reply address must not be remembered."""
        known = self.addresses.of(packet.body.source)
        return tuple(filter(None, dict.fromkeys((packet.reply_address, *known))))

    # Sending.

    def send(self, to: NodeId, body: Body) -> None:
        """Queue *body* for the peer *to*, or keep it until that peer's format is known."""
        peer = self._peers.get(to) or self._add(to)
        if peer.format.version is None:
            peer.unsent = body
            self._greet_again(to, self.addresses.of(to))
        else:
            peer.unsent = None
            self._queue(self.addresses.of(to), self._encode(to, peer, body))

    def _greet_again(self, to: NodeId, addresses: tuple[str, ...], challenge: int = 0) -> bool:
        """Ask who the peer is, at most twice in a heartbeat interval. Return whether we asked."""
        peer = self._peers.get(to) or self._add(to)
        if is_due := self._is_started and self._now >= peer.next_greeting:
            peer.next_greeting = self._now + self._driver.timing.heartbeat / 2
            self._greet(to, addresses, challenge, wants_answer=True)
        return is_due

    def _greet(
        self, to: NodeId, addresses: tuple[str, ...], challenge: int = 0, *, wants_answer: bool
    ) -> None:
        peer = self._peers[to]
        greeting = Greeting(self._id, self.origin.number, wants_answer, challenge=challenge)
        self._queue(addresses, self._encode(to, peer, greeting))
        if peer.format.version is None and wants_answer:
            self._queue(addresses, encode_probe(self._cluster, to, self.addresses.own, self._id))

    def _encode(self, to: NodeId, peer: _Peer, body: Body) -> bytes:
        if peer.format.version != PACKET_FORMAT:
            return encode_packet(Packet(self._cluster, to, self.addresses.own, body))
        if not peer.route:
            server, storage = self._driver.server, self.storages[self._id]
            promise = promise_of(self._driver.timing, server.limits)
            passport = passport_for(server, to, storage=storage, nonce=self._nonce, promise=promise)
            sender = Sender(passport, self.origin, self._is_ready)
            peer.route = encode_route(self._cluster, to, self.addresses.own, sender)
        return self._encoder.encode(peer.route, body)

    def _queue(self, addresses: tuple[str, ...], data: bytes) -> None:
        if self._is_started:
            for address in addresses:
                self.outgoing.append((address, data))
