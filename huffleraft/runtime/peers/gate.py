"""Decides which processes count as this node's peers, without doing any IO. O6; decision 25

The log says which storage each member has (`driver.identity`). A copy of that storage passes this
check, so the gate also remembers a committed entry that each peer has stored, and reminds the peer
of it. A healthy process still has that entry, however late the reminder arrives.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple, TypeVar

from huffleraft.core import EntryId, Leader, LogIndex, NodeId, Server
from huffleraft.core.identities import ClusterIdentity
from huffleraft.core.types import ORIGIN
from huffleraft.driver import DiskImage, Driver
from huffleraft.driver.identity import (
    Mismatch,
    Passport,
    check_passport,
    passport_for,
    random_identity,
)
from huffleraft.driver.loss import Loss, lacks
from huffleraft.ports import Clock
from huffleraft.runtime.peers.handshake import Hello, Introduction, Member, Refusal, Welcome
from huffleraft.settings import NodeSettings

T = TypeVar("T")

KNOWN_MAX: Final = 4_096
"""How many node ids the gate remembers. A caller can claim any id, so there must be a limit."""

_NONCES_KEPT: Final = 16


@dataclass(slots=True)
class _Peer:
    """A record of the processes that were admitted under one node id since this node started."""

    latest: Introduction | None = None
    boot: int = 0
    stored: EntryId = ORIGIN
    nonces: deque[int] = field(default_factory=lambda: deque(maxlen=_NONCES_KEPT))


class _Refused(NamedTuple):
    why: str
    nonce: int
    until: float


def nonce_of(introduction: Introduction | None) -> int:
    """Return the nonce of a process, or 0 if its release is too old to have one."""
    return introduction.nonce if introduction else 0


class Gate:
    """Introduces *me* to peers, and checks their introductions.

    Until `attach` is called, it acts for a server with an empty log.
    """

    def __init__(self, me: Member, settings: NodeSettings, clock: Clock) -> None:
        self._me = me
        self._clock = clock
        self._nonce = random_identity()
        self._driver = Driver(DiskImage.new(me.node_id).next_boot(), clock.now())
        self._peers: dict[NodeId, _Peer] = {}
        self._refused: dict[NodeId, _Refused] = {}
        # A refused process that is still running tries again within half of this time.
        self._report_seconds = 2 * (settings.redial_max + settings.dial_timeout)
        self._on_news: Callable[[], None] = lambda: None
        self.on_review: Callable[[], None] = lambda: None
        """Called when our passport may have changed, or a peer may have been expelled."""
        self.expelled: set[NodeId] = set()
        """The peers that were admitted, but whose queued messages must now be dropped."""
        self.loss: Loss | None = None
        """The evidence that this node must stop, once a peer has supplied it."""

    def attach(self, driver: Driver, on_news: Callable[[], None]) -> None:
        """Act for the server of *driver*. Call *on_news* when `storages` or `loss` changes."""
        self._driver, self._on_news = driver, on_news

    @property
    def _server(self) -> Server:
        return self._driver.server

    # Queries.

    @property
    def storages(self) -> dict[NodeId, int]:
        """The storage identities of this node and of the admitted peers."""
        met = {peer: known.latest.storage for peer, known in self._peers.items() if known.latest}
        return {**met, self._me.node_id: self._me.storage}

    @property
    def refused(self) -> dict[NodeId, str]:
        """The cause for each peer that has recently been refused, or has refused this node."""
        now = self._clock.now()
        return {peer: one.why for peer, one in self._refused.items() if now < one.until}

    def highest_boot(self, peer: NodeId) -> int:
        """Return the highest boot number with which *peer* was admitted, or 0."""
        return self._peers[peer].boot if peer in self._peers else 0

    def admitted(self, peer: NodeId) -> int | None:
        """Return the nonce of the one process that is admitted as *peer*, if there is one."""
        return nonce_of(self._peers[peer].latest) if peer in self._peers else None

    def introduce(self, peer: NodeId) -> Introduction:
        """Return what this node currently presents to *peer*."""
        server, me = self._server, self._me
        ours = passport_for(server, peer, storage=me.storage, nonce=self._nonce, promise=me.promise)
        cluster, known = ours.cluster, self._recall(peer)
        if ours.receiver_storage and peer not in server.configuration.members:
            # A removed member should exit for that reason, whatever storage it has.
            ours, known = replace(ours, receiver_storage=0), _Peer()
        return Introduction(
            (cluster.number, cluster.term, cluster.is_final) if cluster else None,
            ours.storage,
            ours.nonce,
            ours.receiver_storage,
            ours.promise,
            last=_pair(server.log.last_id),
            applied=_pair(self._entry_at(server.last_applied)),
            reminder=_pair(known.stored),
            reminded_storage=known.latest.storage if known.latest else 0,
            receiver=peer,
        )

    def _recall(self, peer: NodeId) -> _Peer:
        """Return what is known of *peer*, including what it has acknowledged to us as leader."""
        server, known = self._server, self._peers.get(peer) or _Peer()
        if isinstance(server.role, Leader) and (progress := dict(server.role.progress).get(peer)):
            index = min(progress.match_index, server.commit_index)
            if index > known.stored.index:
                known.stored = self._entry_at(index)
        return known

    def _entry_at(self, index: LogIndex) -> EntryId:
        return EntryId(self._server.log.term_at(index) or 0, index)

    # Checking a peer.

    def objection(self, shown: Hello | Welcome) -> str | None:
        """Return why the sender of *shown* must be refused, even if it is the only such process."""
        peer, theirs = shown.node_id, shown.introduction
        if why := self._check(peer, theirs):
            return why
        if theirs and theirs.nonce == self.admitted(peer):
            return None
        known = self._recall(peer)
        if theirs and lacks(EntryId(*theirs.last), known.stored):
            return (
                f"a process that runs as {peer} lacks entry {known.stored.index}, which {peer} has "
                "acknowledged, so its data directory is out of date; stop it"
            )
        if shown.boot < known.boot and not (theirs and theirs.nonce in known.nonces):
            return (
                f"{peer} has boot number {shown.boot}, but boot {known.boot} was already seen: an "
                "old process of that node is still running, or its disk was restored to an earlier "
                "state; stop it"
            )
        return None

    def _check(self, peer: NodeId, theirs: Introduction | None) -> str | None:
        """Return why *theirs* and our log contradict each other. Set `loss` if we are the cause."""
        me, mismatch = self._me, self._mismatch(peer, theirs)
        if mismatch is Mismatch.SELF_REPLACED:
            why = f"it is not the one with which {me.node_id} became a member, according to {peer}"
            self._lose(Loss(why, storage=me.storage))
        if mismatch is not None:
            return mismatch.explain(me.node_id, peer)
        last = self._server.log.last_id
        # A reminder for another storage may come from a second cluster.
        if theirs and (theirs.reminded_storage == me.storage or last.term <= 1):
            entry = EntryId(*theirs.reminder)
            if lacks(last, entry):
                self._lose(Loss.of_entry(entry, peer))
        return self.loss.explain(me.node_id) if self.loss else None

    def _mismatch(self, peer: NodeId, theirs: Introduction | None) -> Mismatch | None:
        if theirs is not None:
            return check_passport(self._server, self._me.storage, peer, _passport(theirs))
        known = self._server.configuration.identities
        return Mismatch.PEER_REPLACED if known and known.storage_of(peer) else None

    def _lose(self, loss: Loss) -> None:
        self.loss = self.loss or loss
        self.expelled.update(self._peers)
        self._on_news()

    def believes(self, refusal: Refusal) -> bool:
        """Return whether *refusal*, which reports our removal, may come from our own cluster."""
        known, theirs = self._server.configuration.identities, refusal.introduction
        if known and known.cluster.is_final and not (theirs and theirs.cluster):
            return False
        return self._mismatch(refusal.node_id, theirs) in (None, Mismatch.SELF_REPLACED)

    # Recording the outcome.

    def admit(self, shown: Hello | Welcome) -> None:
        """Admit the sender of *shown* under its node id, in place of any earlier process."""
        peer, theirs = shown.node_id, shown.introduction
        nonce, known = nonce_of(theirs), self._recall(peer)
        is_new = nonce != self.admitted(peer)
        _remember(self._peers, peer, known)
        known.boot = max(known.boot, shown.boot)
        self._note(known, theirs)
        self.expelled.discard(peer)
        if peer in self._refused and (is_new or self._refused[peer].nonce == nonce):
            del self._refused[peer]
        if is_new:
            known.nonces.append(nonce)
            self._pass_on_promise(peer)
            self._on_news()
            self.on_review()

    def report(self, peer: NodeId, theirs: Introduction | None, why: str) -> None:
        """Add *peer* to `refused`."""
        until = self._clock.now() + self._report_seconds
        _remember(self._refused, peer, _Refused(why, nonce_of(theirs), until))

    def refused_by(self, refusal: Refusal) -> None:
        """Learn from a peer's *refusal*, which may show that this node must stop."""
        peer, theirs = refusal.node_id, refusal.introduction
        if theirs is not None and not (refusal.removed and self.believes(refusal)):
            self.report(peer, theirs, self._check(peer, theirs) or refusal.why)

    def reintroduced(self, peer: NodeId, theirs: Introduction) -> None:
        """Check a later introduction, which *peer* has sent over an open connection."""
        if theirs.nonce == self.admitted(peer):
            self._note(self._peers[peer], theirs)
            if not self._stays(peer):
                self.on_review()

    def review(self) -> None:
        """Check all admitted peers again, because the configuration has changed."""
        for peer in list(self._peers):
            if self._stays(peer):
                self._pass_on_promise(peer)
        self.on_review()

    def _stays(self, peer: NodeId) -> bool:
        theirs = self._peers[peer].latest
        why = self._check(peer, theirs)
        if why is not None:
            del self._peers[peer]  # what a stranger has shown must not count against the member
            self.expelled.add(peer)
            self.report(peer, theirs, why)
        return why is None

    @staticmethod
    def _note(known: _Peer, theirs: Introduction | None) -> None:
        known.latest = theirs
        if theirs and (applied := EntryId(*theirs.applied)).index > known.stored.index:
            known.stored = applied

    def _pass_on_promise(self, peer: NodeId) -> None:
        if peer in self._server.configuration.members:
            theirs = self._peers[peer].latest
            self._driver.peer_promised(peer, theirs.promise if theirs else 0.0, self._clock.now())


def _passport(theirs: Introduction) -> Passport:
    cluster = ClusterIdentity(*theirs.cluster) if theirs.cluster else None
    return Passport(cluster, theirs.storage, theirs.nonce, theirs.receiver_storage, theirs.promise)


def _pair(entry: EntryId) -> tuple[int, int]:
    return entry.term, entry.index


def _remember(table: dict[NodeId, T], peer: NodeId, value: T) -> None:
    """Store *value*, and evict the least recently stored one if the table is full."""
    table.pop(peer, None)
    table[peer] = value
    if len(table) > KNOWN_MAX:
        del table[next(iter(table))]
