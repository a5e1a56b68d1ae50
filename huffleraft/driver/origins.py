"""Detects members that were not started as one cluster.

Raft assumes that all initial members have the same first entry. If their member lists differ, their
majorities need not overlap, and two leaders can commit. So each member has an *origin*, a hash of
the initial members' ids and of the initial state, and members tell each other their origins.

A member refuses the packets of a peer with another origin. If it has nothing to lose, it also
halts, so that it cannot form a second cluster. A member with data keeps running, so that one
misconfigured peer cannot stop a healthy cluster.

Greetings can be lost, so an initial member asks for its first leader's origin before it accepts
entries. It gives up after several attempts, because earlier releases do not answer.

Both formats use existing types in ways that earlier releases accept and ignore:

- A greeting is a `ChunkReceived` in term 0, in which no snapshot is ever sent.
- In a journal, the origin is the number of an empty write, in the record after the image.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Final

from huffleraft import core
from huffleraft.core import NodeId, Server
from huffleraft.driver.disk import DiskImage
from huffleraft.driver.driver import Driver
from huffleraft.driver.errors import DecodeError
from huffleraft.driver.frames import frame_size, unframe
from huffleraft.driver.journal import NAMES_FILE, encode_writes
from huffleraft.driver.packets import Body, ChunkReceived, SnapshotChunk
from huffleraft.driver.timers import NEVER
from huffleraft.driver.values import decode, encode

UNKNOWN: Final = 0
"""The origin of a joining member until its leader greets it, and of some older journals."""

_REFUSAL_TIMEOUTS: Final = 10
"""For how many election timeouts a peer is refused after it last named another origin."""

_ATTEMPTS: Final = 6
"""How often an initial member asks for its first leader's origin before it does without."""

_PEERS_MAX: Final = 256
_FROM_A_LEADER: Final = (core.AppendEntriesRequest, SnapshotChunk)

_ADVICE: Final = (
    "Give every initial member the same members, and the same initial state and index if there are "
    "any. Omit the members on a node that joins a running cluster. If a node that was started "
    "wrongly has ever been part of that cluster, replace it with one that has a new id. Otherwise "
    "delete its journal and the files that belong to it. Restart the other nodes as they are"
)


def hash_origin(voters: tuple[NodeId, ...], state: bytes = b"") -> int:
    """Return the origin of a cluster that starts with these *voters* and this *state*.

    Addresses are left out, because they do not affect which members form a majority.
    """
    digest = hashlib.sha256(encode(tuple[str, ...], voters) + state)
    return int.from_bytes(digest.digest()[:7]) + 1


def find_origin(journal: bytes, disk: DiskImage) -> int:
    """Return the origin of the member that has this *journal*, which decodes to *disk*.

    If none is stored, it is known only while the first configuration is the only one. Members of
    an earlier release may have joined with another first entry, and must not be refused for it.
    """
    if stored := _stored_origin(journal):
        return stored
    if disk.snapshot is not None:
        return UNKNOWN
    configurations = [one for index, one in disk.log.configurations_since(1, None) if index]
    return hash_origin(configurations[0].voters) if len(configurations) == 1 else UNKNOWN


def encode_origin(origin: int) -> bytes:
    """Return the record that stores *origin* in a journal."""
    return encode_writes([core.Persist(origin)]) if origin else b""


def _stored_origin(journal: bytes) -> int:
    try:
        start = frame_size(journal, 0, NAMES_FILE)
        record = unframe(journal[start : start + frame_size(journal, start)])
        (write,) = decode(tuple[core.Persist, ...], record)
    except ValueError:
        return UNKNOWN
    return int(write.write) if write == core.Persist(write.write) else UNKNOWN


class Origins:
    """One member's origin, and what it knows of its peers' origins."""

    def __init__(self, driver: Driver, origin: int, send: Callable[[NodeId, Body], None]) -> None:
        self._driver = driver
        self._send = send
        self.own = origin
        """This member's origin."""
        self.agreed: set[NodeId] = set()
        """The peers that are known to have the same origin. They need no more greetings."""
        self._next_greeting: dict[NodeId, float] = {}
        self._refused_until: dict[NodeId, float] = {}
        self._attempts, self._next_attempt = 0, -NEVER
        self._last_greeter: NodeId | None = None

    def introduce(self, now: float) -> None:
        """Greet the other initial members of a new cluster, before any of them can campaign."""
        server = self._driver.server
        if server.log.last_id.term == 1:
            for peer in server.configuration.voters:
                if peer != server.id:
                    self.greet(peer, now)

    def greet(self, peer: NodeId, now: float) -> None:
        """Send *peer* our origin and ask for its own, at most once in a heartbeat interval.

        A peer of an earlier release never answers, so it is greeted for as long as it gets packets.
        """
        if now >= self._next_greeting.get(peer, now):
            _remember(self._next_greeting, peer, now + self._driver.timing.heartbeat)
            self._send_greeting(peer, wants_answer=True)

    def admit(self, body: Body, now: float) -> bool:
        """Return whether *body* should be handled. A greeting is handled here.

        If the sender has another origin, halt the server or raise DecodeError.
        """
        peer, server = body.source, self._driver.server
        is_greeting = False
        if type(body) is ChunkReceived and body.term == 0:
            is_greeting = True
            self._receive_greeting(body, now)
        elif peer in self.agreed:
            return True
        # This needs no greeting, so it also works if the leader's origin is unknown.
        if isinstance(body, _FROM_A_LEADER) and _has_always_been_alone(server):
            cause = (
                f"node {server.id!r} was started as the only initial member of a new cluster, "
                f"but node {peer!r} counts it as a member of another cluster"
            )
        elif now < self._refused_until.get(peer, now):
            cause = (
                f"nodes {peer!r} and {server.id!r} were started with different initial members, "
                f"or with different initial states; the voters on {server.id!r} are "
                f"{list(server.configuration.voters)}"
            )
        else:
            return not is_greeting and not self._must_ask_first(body, now)
        self.greet(peer, now)
        if _has_something_to_lose(server):
            raise DecodeError(f"{cause}, so its packets are refused. {_ADVICE}")
        self._driver.handle(core.StorageFailed(f"{cause}. {_ADVICE}"), now)
        return False

    def _must_ask_first(self, body: Body, now: float) -> bool:
        """Return whether to ignore *body* because it could bring this member's first entries."""
        is_new = self.own != UNKNOWN and self._driver.server.log.last_id.term == 1
        if not is_new or not isinstance(body, _FROM_A_LEADER) or body.source == self._last_greeter:
            return False
        if now >= self._next_attempt:
            self._attempts += 1
            self._next_attempt = now + self._driver.timing.heartbeat / 2
            self._send_greeting(body.source, wants_answer=True)
        return self._attempts <= _ATTEMPTS

    def _receive_greeting(self, greeting: ChunkReceived, now: float) -> None:
        peer, theirs, server = greeting.source, greeting.received, self._driver.server
        if self.own == UNKNOWN and peer == server.leader:
            self.own = theirs
        self._last_greeter = peer
        self.agreed.discard(peer)
        self._refused_until.pop(peer, None)
        if UNKNOWN not in (self.own, theirs) and self.own != theirs:
            duration = _REFUSAL_TIMEOUTS * self._driver.timing.election_max
            _remember(self._refused_until, peer, now + duration)
        # A peer that does not know its origin keeps being greeted, so that it can adopt ours.
        elif self.own == theirs and peer in server.configuration.members:
            self.agreed.add(peer)
        if greeting.offset:
            self._send_greeting(peer, wants_answer=False)

    def _send_greeting(self, peer: NodeId, *, wants_answer: bool) -> None:
        self._send(peer, ChunkReceived(self._driver.server.id, 0, 0, self.own, int(wants_answer)))


def _remember(times: dict[NodeId, float], peer: NodeId, time: float) -> None:
    times.pop(peer, None)
    times[peer] = time
    if len(times) > _PEERS_MAX:
        del times[next(iter(times))]


def _has_always_been_alone(server: Server) -> bool:
    """Whether the first configuration is still in force, and has no member but this server."""
    is_first = server.membership.index == 1
    return is_first and server.configuration.members == (server.id,)


def _has_something_to_lose(server: Server) -> bool:
    """Whether the server has been part of a working cluster, or has accepted commands alone."""
    log = server.log
    if not _has_always_been_alone(server):
        return log.last_id.term > 1
    if server.snapshot is not None:
        return True
    return any(isinstance(log[index].payload, bytes) for index in range(1, log.last_index + 1))
