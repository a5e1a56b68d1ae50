"""Decides which processes count as a member's peers, for `Replica` and the node. O6; decision 25

The log says which storage each member has (`identity`). A copy of that storage passes this check,
so the gate also remembers a committed entry that each peer has stored, and reminds the peer of it.
A healthy process still has that entry, however late the reminder arrives. If older copies have
already formed a majority, their committed entries conflict with ours, which is a *split*.

The gate does no IO. Its transport carries the passports, and finds out which processes still run.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, NamedTuple, TypeVar
from zlib import crc32

from huffleraft.core import ORIGIN, EntryId, Leader, NodeId, Server, Term
from huffleraft.driver.driver import Driver
from huffleraft.driver.identity import NO_PASSPORT, Mismatch, Passport, check_passport
from huffleraft.driver.loss import Loss, conflict, entry_at, lacks, nearest_committed
from huffleraft.driver.promises import promise_of

K = TypeVar("K")
V = TypeVar("V")

KNOWN_MAX: Final = 4_096
"""How many node ids the gate remembers. A caller can claim any id, so there must be a limit."""

_NONCES_KEPT: Final = 16
_TERMS_KEPT: Final = 128
_CHECKED_BYTES: Final = 1 << 16


class Refused(NamedTuple):
    """Why a peer is refused. *why* has the cause and the remedy, for an operator."""

    cause: Mismatch
    why: str


@dataclass(slots=True)
class _Peer:
    """A record of the processes that were admitted under one node id since this member started."""

    latest: Passport = NO_PASSPORT
    boot: int = 0
    stored: EntryId = ORIGIN
    nonces: tuple[int, ...] = ()


class _Report(NamedTuple):
    refused: Refused
    passport: Passport
    until: float


class Gate:
    """Presents the server of *driver* to its peers, and checks their passports.

    A refusal is reported for *report_seconds*, on the clock *now*. A split from a member is
    reported until that member is admitted again or removed, because it halts and stops calling.
    """

    def __init__(
        self,
        driver: Driver,
        *,
        storage: int,
        nonce: int,
        report_seconds: float,
        now: Callable[[], float],
    ) -> None:
        self._id, self._storage, self.nonce = driver.server.id, storage, nonce
        self._report_seconds, self._now = report_seconds, now
        self._peers: dict[NodeId, _Peer] = {}
        self._reports: dict[NodeId, _Report] = {}
        self._splits: dict[NodeId, Refused] = {}
        self._terms: dict[Term, tuple[EntryId, EntryId]] = {}  # the first and last committed entry
        self.attach(driver, lambda: None)
        self.on_review: Callable[[], None] = lambda: None
        """Called when our passport may have changed, or a peer may have been expelled."""
        self.storages = {self._id: storage}
        """The storage identities of this member and of the admitted members, or 0 if unknown."""
        self.expelled: set[NodeId] = set()
        """The peers that were admitted, but whose queued messages must now be dropped."""
        self.loss: Loss | None = None
        """The evidence that this member must stop, once a peer has supplied it."""

    def attach(self, driver: Driver, on_news: Callable[[], None]) -> None:
        """Act for the server of *driver*. Call *on_news* when `storages` or `loss` changes."""
        self._driver, self._observed, self._on_news = driver, driver.server, on_news

    # Queries.

    @property
    def server(self) -> Server:
        """The server for which the gate acts."""
        return self._driver.server

    @property
    def refusals(self) -> dict[NodeId, Refused]:
        """The peers that are reported as refused, or as refusing this member."""
        now, members = self._now(), self.server.configuration.members
        recent = {peer: last.refused for peer, last in self._reports.items() if now < last.until}
        return recent | {peer: split for peer, split in self._splits.items() if peer in members}

    @property
    def refused(self) -> dict[NodeId, str]:
        """The same as `refusals`, with only the sentences."""
        return {peer: refused.why for peer, refused in self.refusals.items()}

    def highest_boot(self, peer: NodeId) -> int:
        """Return the highest boot number with which *peer* was admitted, or 0."""
        return self._peers[peer].boot if peer in self._peers else 0

    def admitted(self, peer: NodeId) -> int | None:
        """Return the nonce of the one process that is admitted as *peer*, if there is one."""
        return self._peers[peer].latest.nonce if peer in self._peers else None

    def passport_for(self, peer: NodeId, theirs: Passport | None = None) -> Passport:
        """Return what this member currently presents to *peer*, in response to *theirs* if any."""
        server, report = self.server, self._reports.get(peer)
        identities, known = server.configuration.identities, self._recall(peer, server)
        applied = entry_at(server.log, server.last_applied)
        if theirs is None and report and self._now() < report.until:
            theirs = report.passport
        if theirs and (disputed := self._disputed(theirs)):
            # A later entry might not show the split to the peer.
            applied = min(applied, disputed, key=lambda entry: entry.index)
        return Passport(
            identities.cluster if identities else None,
            self._storage,
            self.nonce,
            identities.storage_of(peer) if identities else 0,
            promise_of(self._driver.timing, server.limits),
            boot=server.boot,
            last=server.log.last_id,
            applied=applied,
            checksum=self._checksum(applied),
            reminder=known.stored,
            reminded_storage=known.latest.storage,
        )

    # What the core forgets.

    def observe(self) -> None:
        """Keep a former leader's acknowledgements, and the terms of compacted entries.

        Call this after the driver has taken a step.
        """
        old, new = self._observed, self._driver.server
        self._observed = new
        if type(old.role) is not type(new.role):
            for peer in old.peers:
                self._recall(peer, old)
        if old.log.base is not new.log.base:
            self._keep_terms(old)

    def _recall(self, peer: NodeId, server: Server) -> _Peer:
        """Return what is known of *peer*, including what it has acknowledged to *server*."""
        known = self._peers.get(peer) or _Peer()
        if isinstance(server.role, Leader) and (progress := dict(server.role.progress).get(peer)):
            index = min(progress.match_index, server.commit_index)
            if index > known.stored.index:
                known.stored = entry_at(server.log, index)
        return known

    def _keep_terms(self, server: Server) -> None:
        log, indexes = server.log, range(server.log.base.index, server.commit_index + 1)
        while indexes:
            entry = entry_at(log, indexes[0])
            count = bisect_right(indexes, entry.term, key=lambda index: log.term_at(index) or 0)
            first, last = (
                self._terms.get(entry.term, (entry,))[0],
                entry_at(log, indexes[count - 1]),
            )
            _remember(self._terms, entry.term, (first, last), _TERMS_KEPT)
            indexes = indexes[count:]

    # Checking a peer.

    def objection(self, peer: NodeId, theirs: Passport) -> Refused | None:
        """Return why the sender of *theirs* must be refused, even if it has no rival."""
        if (refused := self.check(peer, theirs)) or 0 != theirs.nonce == self.admitted(peer):
            return refused
        known = self._recall(peer, self.server)
        if theirs.last is not None and lacks(theirs.last, known.stored):
            detail = f"it lacks entry {known.stored.index}, which {peer} has acknowledged"
            return self.explain(Mismatch.OUTDATED, peer, detail)
        if 0 < theirs.boot < known.boot and not (theirs.nonce and theirs.nonce in known.nonces):
            detail = f"{peer} has boot number {theirs.boot}, but boot {known.boot} was already seen"
            return self.explain(Mismatch.OUTDATED, peer, detail)
        return None

    def check(self, peer: NodeId, theirs: Passport) -> Refused | None:
        """Return why *theirs* and our log contradict each other. Set `loss` if we are the cause."""
        mismatch = check_passport(self.server, self._storage, peer, theirs)
        if mismatch is Mismatch.SELF_REPLACED:
            why = f"it is not the one with which {self._id} became a member, according to {peer}"
            self.lose(Loss(why, storage=self._storage))
        if mismatch is not None:
            return self.explain(mismatch, peer)
        if self._disputed(theirs):
            return self.explain(Mismatch.SPLIT, peer)
        last = self.server.log.last_id
        # A reminder for another storage may come from a second cluster.
        is_for_us = theirs.reminded_storage == self._storage or last.term <= 1
        if is_for_us and lacks(last, theirs.reminder):
            self.lose(Loss.of_entry(theirs.reminder, peer))
        if self.loss is None:
            return None
        cause = Mismatch.OUTDATED if self.loss.held is None else Mismatch.SPLIT
        return Refused(cause, self.loss.explain(self._id))

    def explain(self, cause: Mismatch, peer: NodeId, detail: str = "") -> Refused:
        """Return the refusal of *peer* for this *cause*."""
        return Refused(cause, cause.explain(self._id, peer, detail))

    def _disputed(self, theirs: Passport) -> EntryId | None:
        """Return the entry at which our log rules out the committed one in *theirs*, if it does."""
        differs = theirs.checksum and self._checksum(theirs.applied) not in (0, theirs.checksum)
        if differs or self._is_overtaken(theirs):
            return theirs.applied
        ours = [entry for bounds in self._terms.values() for entry in bounds]
        ours.append(nearest_committed(self.server, theirs.applied))
        return next((entry for entry in ours if conflict(entry, theirs.applied)), None)

    def _checksum(self, entry: EntryId) -> int:
        """Return the checksum of *entry*, or 0 if our log does not have it."""
        log = self.server.log
        if entry.index < log.first_index or not log.agrees_with(entry):
            return 0
        payload = log[entry.index].payload
        return 1 + crc32(payload[:_CHECKED_BYTES] if isinstance(payload, bytes) else b"")

    def _is_overtaken(self, theirs: Passport) -> bool:
        """Return whether we lead, and *theirs* has an entry of our term that we never created."""
        server, entry = self.server, theirs.applied
        is_our_term = isinstance(server.role, Leader) and entry.term == server.current_term
        return is_our_term and entry.index > server.log.last_index

    def _is_witness(self, peer: NodeId, theirs: Passport, address: str) -> bool:
        """Return whether a split from the process at *address* endangers our own entries.

        It does not if that process is a clone elsewhere, or if our side has a leader of its own.
        A leader that is overtaken halts anyway, because its next entries would erase the evidence.
        """
        server = self.server
        if not self._shares_identity(theirs):
            return False
        leader = None if self._is_overtaken(theirs) else server.leader
        if theirs.nonce == self.admitted(peer):
            return leader in (None, peer)
        return leader is None and address == server.configuration.address_of(peer)

    def _shares_identity(self, theirs: Passport) -> bool:
        known = self.server.configuration.identities
        return bool(known and theirs.cluster and known.cluster.number == theirs.cluster.number)

    def _is_member(self, peer: NodeId, theirs: Passport, address: str) -> bool:
        """Return whether the process at *address* is a member, and not an admitted one's clone."""
        configuration = self.server.configuration
        is_elsewhere = address not in ("", configuration.address_of(peer))
        is_clone = is_elsewhere and self.admitted(peer) not in (None, theirs.nonce)
        return peer in configuration.members and not is_clone

    # Recording the outcome.

    def admit(self, peer: NodeId, theirs: Passport) -> None:
        """Admit the process with the passport *theirs* as *peer*, in place of any earlier one."""
        known, is_new = self._recall(peer, self.server), theirs.nonce != self.admitted(peer)
        _remember(self._peers, peer, known, KNOWN_MAX)
        if is_new or theirs is not known.latest:  # `review` only repeats an earlier passport
            self._splits.pop(peer, None)
        known.latest, known.boot = theirs, max(known.boot, theirs.boot)
        if theirs.applied.index > known.stored.index:
            known.stored = theirs.applied
        self.expelled.discard(peer)
        if peer in self._reports and (is_new or self._reports[peer].passport.nonce == theirs.nonce):
            del self._reports[peer]
        if is_new:
            known.nonces = (theirs.nonce, *known.nonces)[:_NONCES_KEPT]
            self._trust(peer, theirs)
            self._on_news()
            self.on_review()

    def refuse(self, peer: NodeId, theirs: Passport, refused: Refused, address: str = "") -> None:
        """Report the process at *address* in `refusals`. Set `loss` if it makes us a witness."""
        report = _Report(refused, theirs, self._now() + self._report_seconds)
        _remember(self._reports, peer, report, KNOWN_MAX)
        if refused.cause is Mismatch.SPLIT and self._is_member(peer, theirs, address):
            self._splits[peer] = refused
        if refused.cause is Mismatch.SPLIT and self._is_witness(peer, theirs, address):
            why = f"{peer} has entries that conflict with committed ones"
            self.lose(Loss.witnessed(self.server, why))

    def check_removal(self, peer: NodeId, theirs: Passport) -> None:
        """Set `loss` if *peer*, which reports that this member was removed, also shows a split."""
        if self._shares_identity(theirs) and self._disputed(theirs):
            why = f"{self._id} was removed, but has committed entries that {peer} contradicts"
            self.lose(Loss.witnessed(self.server, why))

    def refuse_other_cluster(self, peer: NodeId, detail: str) -> str:
        """Refuse a *peer* whose cluster has another name. Return the cause and the remedy."""
        self.refuse(
            peer, NO_PASSPORT, refused := self.explain(Mismatch.OTHER_CLUSTER, peer, detail)
        )
        return refused.why

    def lose(self, loss: Loss) -> None:
        """Admit no more peers, because of *loss*."""
        self.loss = self.loss or loss
        self.expelled.update(self._peers)
        self._on_news()

    def recheck(self, peer: NodeId, theirs: Passport) -> None:
        """Check a later passport of an admitted *peer*, and expel the peer if that fails."""
        if theirs.nonce != self.admitted(peer):
            return
        if (refused := self.check(peer, theirs)) is None:
            self.admit(peer, theirs)
            self._trust(peer, theirs)
            return
        if theirs.nonce:  # otherwise the peer may have been upgraded since we last heard from it
            self.refuse(peer, theirs, refused)
        del self._peers[peer]  # what a stranger has shown must not count against the member
        self.storages.pop(peer, None)
        self.expelled.add(peer)
        self.on_review()

    def review(self) -> None:
        """Check all admitted peers again, because the configuration has changed."""
        for peer, known in list(self._peers.items()):
            self.recheck(peer, known.latest)
        self.on_review()

    def _trust(self, peer: NodeId, theirs: Passport) -> None:
        if peer in self.server.configuration.members:
            self.storages[peer] = theirs.storage
            self._driver.peer_promised(peer, theirs.promise, self._now())


def _remember(table: dict[K, V], key: K, value: V, limit: int) -> None:
    """Store *value*, and evict the least recently stored one if the table is full."""
    table.pop(key, None)
    table[key] = value
    if len(table) > limit:
        del table[next(iter(table))]
