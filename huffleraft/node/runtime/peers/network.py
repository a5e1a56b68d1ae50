"""The TCP implementation of `Network`.

Each connection carries messages in one direction. A node dials an outgoing connection, called a
link, to each peer, and accepts an incoming connection from each peer.

`PeerNetwork` does not listen on a socket itself, because peers and clients share one port. The
listener examines the first bytes of each connection, and passes peer connections to `serve_peer`.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Mapping

import anyio
from anyio.abc import ByteStream, SocketAttribute, TaskGroup, TaskStatus

from huffleraft.core.types import NodeId
from huffleraft.driver import DiskImage, Driver
from huffleraft.driver.founding import precedes_elections
from huffleraft.driver.gate import Gate, Refused
from huffleraft.driver.identity import Mismatch, random_identity
from huffleraft.errors import FrameInvalid, MemberRemoved
from huffleraft.node.codec.levels import OLDEST
from huffleraft.node.codec.peer_messages import PeerMessage
from huffleraft.node.ports import Clock, Dice, Inbox
from huffleraft.node.runtime.peers.dialling import LOST, has_hung_up, prepare, read_opening
from huffleraft.node.runtime.peers.discovery import find_members, find_processes
from huffleraft.node.runtime.peers.frames import FrameReader
from huffleraft.node.runtime.peers.handshake import (
    INQUIRY_BOOT,
    Hello,
    Member,
    Refusal,
    Welcome,
    answer,
    decode_hello,
    opening,
)
from huffleraft.node.runtime.peers.incoming import IncomingLink
from huffleraft.node.runtime.peers.introductions import introduce, passport_of
from huffleraft.node.runtime.peers.message_frames import require_fitting
from huffleraft.node.runtime.peers.outgoing import OutgoingLink
from huffleraft.node.settings import NodeSettings
from huffleraft.node.tls.peers import check_peer, is_outdated

_log = logging.getLogger("huffleraft.links")

_INSPECTIONS = 4
"""All connections are checked for timeouts this many times in each `link_idle` period.

One periodic check is cheaper than a timer for every send and receive.
"""

_COMPLAINTS_KEPT = 256
"""The number of distinct warnings to remember, so that each warning is logged only once."""


class PeerNetwork:
    """Manages one node's outgoing links to its peers, and the incoming connections from them."""

    def __init__(
        self,
        me: Member,
        places: Collection[str] = (),
        *,
        settings: NodeSettings,
        clock: Clock,
        dice: Dice,
    ) -> None:
        """Create the network.

        *places* lists extra addresses to probe when a member may have moved. Raises ValueError if
        the configured limits allow requests that do not fit in a frame.
        """
        require_fitting(settings.limits)
        self._me = me
        self._places = places
        self._settings = settings
        self._clock = clock
        self._dice = dice
        self._nonce = random_identity()
        self.gate = Gate(
            Driver(DiskImage.new(me.node_id).next_boot(), clock.now()),  # until a node attaches
            storage=me.storage,
            nonce=self._nonce,
            # A refused process that is still running tries again within half of this time.
            report_seconds=2 * (settings.redial_max + settings.dial_timeout),
            now=clock.now,
        )
        self.gate.on_review = self._review
        self.has_caught_up: Callable[[], bool] = lambda: True
        """Returns whether the node has applied what was committed when it started."""
        self._addresses: Mapping[NodeId, str] = {}
        self._found: dict[NodeId, str] = {}
        self._callers: dict[NodeId, str] = {}
        self._links: dict[NodeId, OutgoingLink] = {}
        self._incoming: dict[NodeId, IncomingLink] = {}
        self._without_leases: set[NodeId] = set()
        self._complaints: dict[str, int] = {}
        self._inbox: Inbox | None = None
        self._tasks: TaskGroup | None = None
        self.sent = 0
        """The number of messages queued for sending since the node started."""
        self.dropped = 0
        """The number of messages dropped because the link was down or its queue was full."""

    async def run(
        self, inbox: Inbox, *, task_status: TaskStatus[None] = anyio.TASK_STATUS_IGNORED
    ) -> None:
        """Maintain the links and deliver incoming messages to *inbox*, until cancelled."""
        self._inbox = inbox
        async with anyio.create_task_group() as tasks:
            self._tasks = tasks
            try:
                self._relink()
                tasks.start_soon(self._find_missing_peers, name="finding members")
                task_status.started()
                while True:
                    await self._until_next_inspection()
                    self._inspect()
            finally:
                self._tasks = None

    async def _until_next_inspection(self) -> None:
        interval, began = self._settings.link_idle / _INSPECTIONS, self._clock.now()
        await anyio.sleep(interval)
        if self._clock.now() - began > self._settings.link_idle:
            # This node was paused. It must read what has arrived before it calls a peer silent.
            await anyio.sleep(interval)

    # The Network protocol, which the node calls.

    def send(self, to: NodeId, message: PeerMessage) -> bool:
        """Queue *message* for the peer *to*. Return False if it was dropped instead."""
        link = self._links.get(to)
        taken = link is not None and link.send(message)
        self.sent += taken
        self.dropped += not taken
        return taken

    def reaches(self, peer: NodeId) -> bool:
        """Return whether the outgoing link to *peer* is connected."""
        link = self._links.get(peer)
        return link is not None and link.up

    def may_keep_leases(self, peer: NodeId) -> bool:
        """Return whether *peer* may use leader leases, according to its latest handshake."""
        return peer not in self._without_leases

    def reached_at(self) -> list[str]:
        """Return the addresses of all links that are up.

        A peer that has moved may be connected at an address other than its configured one.
        """
        return [link.address for link in self._links.values() if link.up]

    def connect(self, addresses: Mapping[NodeId, str]) -> None:
        """Maintain links to the peers in *addresses*, and redial those whose address changed.

        A node may connect to us while we have no working link to it. It may be a leader that is not
        in our configuration yet, or a member that has moved. That node needs our responses, so we
        also keep a link to the address in its handshake.
        """
        same = addresses.items() & self._addresses.items()
        self._found = {peer: at for peer, at in self._found.items() if peer in dict(same)}
        self._addresses = dict(addresses)
        self._relink()

    def renew_links(self) -> None:
        """Close and reopen the connections to and from every peer, one peer at a time."""
        if self._tasks is not None:
            self._tasks.start_soon(self._renew_links, name="renewing links")

    async def _renew_links(self) -> None:
        for peer in sorted({*self._links, *self._incoming}):
            for link in (self._links.pop(peer, None), self._incoming.get(peer)):
                if link is not None:
                    link.close()
            self._relink()
            await anyio.sleep(self._settings.election_max)  # never disconnect two voters at once

    def _relink(self) -> None:
        if self._tasks is None:
            return
        addresses = {**self._addresses, **self._found, **self._callers}
        for peer, link in list(self._links.items()):
            if addresses.get(peer) != link.address:
                self._links.pop(peer).close()
        for peer, address in addresses.items():
            if peer not in self._links:
                link = self._links[peer] = self._link(peer, address)
                self._tasks.start_soon(link.run, name=f"link to {peer}")

    def _link(self, peer: NodeId, address: str) -> OutgoingLink:
        return OutgoingLink(
            peer,
            address,
            me=self._me,
            gate=self.gate,
            admit=self._admit,
            settings=self._settings,
            clock=self._clock,
            dice=self._dice,
            level=self._level,
            lost=self._link_lost,
            told_to_leave=self._told_to_leave,
            may_have_left=self._may_have_left,
        )

    def _may_have_left(self, peer: NodeId) -> bool:
        """Return whether *peer* was removed, or the entries that we still lack may remove it."""
        server = self.gate.server
        is_replaying = server.leader not in (None, server.id, peer) and not self.has_caught_up()
        return is_replaying or peer in dict(server.membership.leaving)

    async def _find_missing_peers(self) -> None:
        """Periodically search for unreachable peers.

        The search probes every known address, except our own and those of connected peers. That
        includes the address in a missing peer's handshake, because a follower that has found us has
        no message to send, and only a message makes us dial back at once.
        """
        while True:
            await anyio.sleep(self._dice(self._settings.redial_max, 2 * self._settings.redial_max))
            missing = {peer for peer in self._addresses if not self.reaches(peer)}
            if not missing:
                continue
            taken = {self._me.address, *self.reached_at()}
            claimed = {self._incoming[peer].address for peer in missing & self._incoming.keys()}
            places = {*self._places, *self._addresses.values(), *filter(None, claimed)} - taken
            timeout = self._settings.dial_timeout
            try:
                found = await find_members(self._me, places, timeout, self._log_once, self.gate)
            except MemberRemoved:
                self._told_to_leave()
                return
            self._found |= {peer: found[peer] for peer in missing & found.keys()}
            self._relink()

    # One process for each peer.

    async def objection(self, shown: Hello | Welcome, address: str) -> Refused | None:
        """Return why the sender of *shown*, which is at *address*, may not use its node id."""
        peer, theirs, gate = shown.node_id, passport_of(shown), self.gate
        while not (refused := gate.objection(peer, theirs)):
            admitted = gate.admitted(peer)
            if admitted == theirs.nonce:
                break
            if await self._has_rival(shown, address):
                detail = f"the one at {address or 'an unknown address'} is refused"
                return gate.explain(Mismatch.DUPLICATE, peer, detail)
            if gate.admitted(peer) == admitted:  # no other process got in while we waited
                return gate.objection(peer, theirs)
        return refused

    async def _has_rival(self, shown: Hello | Welcome, address: str) -> bool:
        """Return whether another process is running with the node id in *shown*.

        An open connection proves nothing, because a machine that loses power closes none. So ask
        who is at the member's address now. After an ordinary restart, that takes one round trip.
        """
        peer, began = shown.node_id, self._clock.now()
        places = {self._addresses.get(peer, "")} - {address} if address else set()
        if incoming := self._incoming.get(peer):
            places.add(incoming.address)
        if self.reaches(peer):
            places.add(self._links[peer].address)
        places -= {"", address} if isinstance(shown, Welcome) else {""}
        if not places:
            return False
        found = await find_processes(self._me, peer, places, self._settings.dial_timeout / 2)
        if not found:
            return bool(incoming and peer in self._incoming and incoming.heard_since(began))
        nonce, others = passport_of(shown).nonce, map(passport_of, found)
        return any(
            other.nonce != nonce and not self.gate.objection(peer, other) for other in others
        )

    async def _admit(self, shown: Hello | Welcome, address: str) -> str | None:
        """Admit the sender of *shown*, or report and return why it is refused."""
        peer = shown.node_id
        if refused := await self.objection(shown, address):
            self.gate.refuse(peer, passport_of(shown), refused, address)
            return refused.why
        if shown.boot > self.gate.highest_boot(peer) and peer in self._links:
            self._links[peer].dial_now()
        self.gate.admit(peer, passport_of(shown))
        return None

    def _review(self) -> None:
        """Disconnect the processes that are no longer admitted. Send our passport to the others."""
        for peer, incoming in self._incoming.items():
            if incoming.nonce != self.gate.admitted(peer):
                incoming.close()
        for link in self._links.values():
            link.review()

    # Incoming connections.

    async def serve_peer(self, stream: ByteStream, received: bytes = b"") -> None:
        """Serve an incoming peer connection until it ends, and then close it.

        *received* holds the bytes that the listener has already read. If the peer misbehaves or is
        refused, this method logs the reason once and closes the connection without raising. It also
        sends the reason to a refused peer.
        """
        try:
            prepare(stream)
            try:
                with anyio.fail_after(self._settings.dial_timeout):
                    hello, reader = await self._shake_hands(stream, received)
            except (*LOST, TimeoutError):
                return
            # Drop the connection if the trusted certificate authority changed during the handshake.
            # A peer that is still trusted will reconnect.
            if hello is not None and not is_outdated(stream, self._me.credentials):
                await self._receive(stream, hello, reader)
        except FrameInvalid as error:
            self._log_once(f"a peer connection was closed: {error}")
        finally:
            await anyio.aclose_forcefully(stream)

    async def _shake_hands(
        self, stream: ByteStream, received: bytes
    ) -> tuple[Hello | None, FrameReader]:
        """Perform the handshake. Return the peer's `Hello` message and a reader for later frames.

        The first item is None if the peer was refused or has given up, or if it connected only to
        learn this node's identity.
        """
        credentials = self._me.credentials
        if (why := check_peer(stream, credentials)) is not None:
            return await self._refuse(stream, "a caller", Refusal(why))
        body, reader = await read_opening(stream, received)
        hello = decode_hello(body)
        if (why := check_peer(stream, credentials, hello.node_id)) is not None:
            return await self._refuse(stream, hello.node_id, Refusal(why))
        if await has_hung_up(stream):
            # The hello has waited while this node was paused. Its sender may have restarted since,
            # and would be taken for an old process that still runs.
            return None, reader
        inbox = self._inbox
        if inbox is None or self._tasks is None:  # we are not running, so let the peer try later
            return None, reader
        # A removed caller never reaches the gate, so only this reply can show it a split.
        removed = passport_of(hello) if inbox.has_left(hello.node_id) else None
        is_forgotten = precedes_elections(self.gate.server)
        reply = answer(
            self._me,
            hello,
            introduction=introduce(self.gate, hello.node_id, removed),
            known_boot=0 if is_forgotten else self.gate.highest_boot(hello.node_id),
            empty=inbox.is_empty,
            has_old_calls=inbox.has_old_calls,
            level=inbox.level,
            has_left=inbox.has_left,
        )
        if isinstance(reply, Refusal):
            # A removed node warns by itself, and so does our own link if it has reached us.
            is_own = passport_of(hello).nonce == self._nonce
            level = logging.INFO if reply.removed or is_own else logging.WARNING
            return await self._refuse(stream, hello.node_id, reply, level)
        # A caller that wanted another node learns from our response that it has the wrong address.
        is_misdirected = hello.introduction and hello.introduction.receiver != self._me.node_id
        stays = hello.boot != INQUIRY_BOOT and not is_misdirected
        if stays and (why := await self._admit(hello, hello.address)):
            ours = introduce(self.gate, hello.node_id)
            refusal = Refusal(why, node_id=self._me.node_id, introduction=ours)
            return await self._refuse(stream, hello.node_id, refusal)
        await stream.send(opening(reply))
        return (hello if stays else None), reader

    async def _refuse(
        self, stream: ByteStream, who: str, refusal: Refusal, level: int = logging.WARNING
    ) -> tuple[None, FrameReader]:
        why = refusal.why
        if refusal.other_cluster:
            why = self.gate.refuse_other_cluster(who, why)
        self._log_once(f"refused {who}: {why}", level)
        await stream.send(opening(refusal))
        return None, FrameReader()

    async def _receive(self, stream: ByteStream, hello: Hello, reader: FrameReader) -> None:
        """Deliver a peer's messages to the inbox. First close any older connection from it."""
        peer = hello.node_id
        inbox = self._inbox
        assert inbox is not None, "no handshake succeeds before the network runs"
        if self._exceeds_non_member_limit(peer):
            most = self._settings.newcomers_heard
            self._log_once(
                f"refused a connection from {peer}: it is not a known member, and {most} "
                "connections from non-members are already open; it will retry automatically"
            )
            return
        if self.gate.admitted(peer) != passport_of(hello).nonce:
            return  # it was expelled or replaced while we sent our response
        port = stream.extra(SocketAttribute.remote_port, None)  # noqa: S610
        _log.info("connection from %s, boot %d, port %s", peer, hello.boot, port)
        previous = self._incoming.get(peer)
        if previous is not None:
            previous.close()
            if peer in self._links:
                self._links[peer].peer_redialled(self._clock.now())
        if self._callers.get(peer, hello.address) != hello.address:  # it has moved
            del self._callers[peer]
            self._relink()
        self._without_leases &= {*self._addresses, *self._incoming} - {peer}
        if not hello.leases:
            self._without_leases.add(peer)

        def first_message() -> None:
            if hello.address and not self.reaches(peer):
                self._callers[peer] = hello.address
                self._relink()

        incoming = IncomingLink(
            hello,
            stream,
            reader,
            inbox,
            self._clock,
            gate=self.gate,
            on_first_message=first_message,
        )
        self._incoming[peer] = incoming
        try:
            await incoming.run()
        finally:
            if self._incoming.get(peer) is incoming:
                del self._incoming[peer]
                self._callers.pop(peer, None)
                self._relink()
            self._link_lost(peer)

    def _exceeds_non_member_limit(self, peer: NodeId) -> bool:
        """Return whether *peer* would exceed the limit on connections from non-members.

        The limit exists because each connection can make this node buffer a whole frame.
        """
        if peer in self._addresses or peer in self._incoming:
            return False
        non_members = self._incoming.keys() - self._addresses.keys()
        return len(non_members) >= self._settings.newcomers_heard

    # Helpers for both outgoing and incoming connections.

    def _level(self) -> int:
        return OLDEST if self._inbox is None else self._inbox.level

    def _link_lost(self, peer: NodeId) -> None:
        if self._inbox is not None:
            self._inbox.link_lost(peer)

    def _told_to_leave(self) -> None:
        if self._inbox is not None:
            self._inbox.told_to_leave()

    def _inspect(self) -> None:
        now = self._clock.now()
        for peer, link in self._links.items():
            link.inspect(now, self._incoming.get(peer))
        for peer, incoming in self._incoming.items():
            incoming.inspect(now, self._settings.link_dead)
            if self._inbox is not None and self._inbox.has_left(peer):
                # The peer learns of its removal from the handshake when it reconnects.
                incoming.close()
        # A peer to which we have no link gets no new passports, so only we can detect a split.
        if self._incoming.keys() - self._links.keys():
            self.gate.review()

    def _log_once(self, complaint: str, level: int = logging.WARNING) -> None:
        if level > self._complaints.get(complaint, logging.NOTSET):
            if len(self._complaints) >= _COMPLAINTS_KEPT:
                del self._complaints[next(iter(self._complaints))]
            self._complaints[complaint] = level
            _log.log(level, "%s", complaint)
