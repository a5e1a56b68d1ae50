"""A fake node behind `StoreApi`: the real state machine in memory, without Raft."""

from collections.abc import Awaitable, Mapping
from contextlib import AbstractContextManager
from types import SimpleNamespace
from typing import Any

import anyio
import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.driver import history
from huffleraft.errors import (
    ConditionFailed,
    SequencePassed,
    SessionUnknown,
    TooStale,
    TransactionRefused,
)
from huffleraft.node.codec.levels import NEWEST
from huffleraft.node.consistency import Consistency, Staleness
from huffleraft.node.kv import results
from huffleraft.node.kv.commands import (
    Cas,
    Command,
    Conditional,
    Delete,
    Set,
    Transact,
    encode_command,
)
from huffleraft.node.kv.costs import Cost
from huffleraft.node.kv.history import History
from huffleraft.node.kv.queries import Found, Get, Missing, Page, Scan, decode_answer, encode_query
from huffleraft.node.kv.results import CasMismatch, Changed, Removed, decode_result
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Transaction
from huffleraft.node.kv.watching import Watch, Watches
from huffleraft.node.machine.commands import Register, RegisterOwned, SessionStamp
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.removed_members import MEMBERS_KEY, updated
from huffleraft.node.machine.results import Registered
from huffleraft.node.ports import SnapshotCopy
from huffleraft.node.service.positions import Positions
from huffleraft.node.service.results import ApiOutcome, Facts
from huffleraft.node.service.values import Readiness
from huffleraft.node.store.snapshots.memory import write_copy
from huffleraft.node.wire import Members, TakenSnapshot
from tests.huffleraft.node.http.membership import SingleNodeMembers
from tests.huffleraft.node.kv.memory_rows import MemoryRows


async def _of_kind(kind: Any, pending: Awaitable[ApiOutcome[Any]]) -> ApiOutcome[Any]:
    outcome = await pending
    assert isinstance(outcome.result, kind)
    return outcome


class SingleNodeStore:
    """Commits every request at once, unless `error` holds an exception to raise."""

    def __init__(self, node_id: str = "n1", term: int = 3) -> None:
        rows = MemoryRows()
        rows.rows[MEMBERS_KEY] = updated(None, Configuration.of({node_id: "a:1"}, level=NEWEST), 0)
        self._machine = KvStateMachine(rows, 0, {}, members=rows.rows[MEMBERS_KEY])
        self._machine.watches = Watches(History(1), lambda: self.applied)
        self.node_id = node_id
        self.term = term
        self.cluster_identity: str | None = "00000000000000aa"
        self.positions = Positions(self)
        self.error: Exception | None = None
        self.leader: SingleNodeStore | None = None
        self.forwards_by_default = False
        self.hang: anyio.Event | None = None
        """If set, every write waits for this event."""
        self.readiness = Readiness(True, "", 0)
        self.readiness_options: tuple[bool, float | None] | None = None
        self.timeouts: list[float | None] = []
        """The timeout of each request so far."""
        self.staleness = Staleness(0.25, 2)
        """The staleness that every stale read reports."""
        self.membership = SingleNodeMembers(self)
        self.backup = write_copy([], 0)
        self.damages_backups = False

    @property
    def history(self) -> history.History:
        """Names no position, because the fake nodes of one cluster share no log."""
        return history.History(self.applied)

    leaders_table = ()

    @property
    def server(self) -> SimpleNamespace:
        return SimpleNamespace(leader=None, current_term=self.term)

    async def catch_up(self, _timeout: float | None) -> None:
        pass

    def members(self) -> Members:
        return self.membership.roster()

    async def may_belong_to(self, identity: str, _timeout: float) -> bool:
        return self.cluster_identity in (None, identity)

    def forwards(self, requested: bool | None) -> bool:
        return self.forwards_by_default if requested is None else requested

    def changing(self, *, forward: bool | None) -> SingleNodeMembers:
        """Return the leader's members if the request is forwarded, and otherwise its own."""
        return self.forwarding.membership if self.forwards(forward) else self.membership

    def calling(self, *, forward: bool | None) -> "SingleNodeStore":
        return self

    def method(self, name: str) -> SimpleNamespace:
        return SimpleNamespace(is_command=True)

    async def cost(self, work: Transaction | Range, limit: int | None = None) -> Cost:
        return await self._machine.cost(work, limit)

    async def call_json(self, name: str, body: bytes, **_: Any) -> ApiOutcome[bytes]:
        """Echo the name and the body."""
        return ApiOutcome(msgspec.json.encode([name, body.decode()]), self.applied, 1)

    @property
    def applied(self) -> int:
        return self._machine.last_applied

    def set(
        self,
        key: str,
        value: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        changed: tuple[int, ...] | None = None,
    ) -> Awaitable[ApiOutcome[Changed]]:
        command = Conditional(Set(key, value, session), owner, changed)
        return _of_kind(Changed, self._change(command, timeout, session))

    def delete(
        self,
        key: str,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        changed: tuple[int, ...] | None = None,
    ) -> Awaitable[ApiOutcome[Removed]]:
        command = Conditional(Delete(key, session), owner, changed)
        return _of_kind(Removed, self._change(command, timeout, session))

    def cas(
        self,
        key: str,
        old: bytes | None,
        new: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
    ) -> Awaitable[ApiOutcome[Changed | CasMismatch]]:
        command = Conditional(Cas(key, old, new, session), owner)
        return _of_kind(Changed | CasMismatch, self._change(command, timeout, session))

    async def register_session(
        self,
        *,
        timeout: float | None = None,
        owner: str | None = None,
    ) -> ApiOutcome[Registered]:
        command = Register() if owner is None else RegisterOwned(owner)
        outcome = await self._change(command, timeout, None)
        assert isinstance(outcome.result, Registered)
        return ApiOutcome(outcome.result, outcome.index, outcome.term)

    async def get(
        self,
        key: str,
        *,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: float | None = None,
    ) -> ApiOutcome[Found | Missing]:
        self.timeouts.append(timeout)
        staleness = self.staleness if consistency == "stale" else None
        age = None if staleness is None else staleness.last_contact
        if max_staleness is not None and (age is None or age > max_staleness):
            raise TooStale(max_staleness, age)
        if self.error is not None and staleness is None:
            raise self.error
        answer = decode_answer(await self._machine.query(encode_query(Get(key))))
        assert isinstance(answer, Found | Missing)
        return ApiOutcome(answer, self.applied, self.term, staleness)

    async def page(
        self,
        prefix: str = "",
        after: str = "",
        *,
        limit: int = 100,
        values: bool = False,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
    ) -> ApiOutcome[Page]:
        self.timeouts.append(timeout)
        staleness = self.staleness if consistency == "stale" else None
        if self.error is not None and staleness is None:
            raise self.error
        query = encode_query(Scan(prefix, after, limit, values))
        answer = decode_answer(await self._machine.query(query))
        assert isinstance(answer, Page)
        return ApiOutcome(answer, answer.applied_index, self.term, staleness)

    async def transact(
        self,
        transaction: Transaction,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        prefix: str = "",
    ) -> ApiOutcome[results.Transacted]:
        command = Transact(transaction, session, owner, prefix)
        outcome = await self._change(command, timeout, session)
        if isinstance(outcome.result, results.TransactionRefused):
            raise TransactionRefused(outcome.result.fault, outcome.result.why)
        assert isinstance(outcome.result, results.Transacted)
        return ApiOutcome(outcome.result, outcome.index, outcome.term)

    async def renew_lease(
        self,
        lease: int,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[float | None]:
        return ApiOutcome(self._machine.lease_deadlines.renew(lease), self.applied, self.term)

    async def lease_time_left(
        self,
        lease: int,
        *,
        timeout: float | None = None,
    ) -> ApiOutcome[float | None]:
        return ApiOutcome(self._machine.lease_deadlines.left(lease), self.applied, self.term)

    async def watch_from(self, after: int | None = None, *, timeout: float | None = None) -> int:
        return self.applied if after is None else after

    async def wait_for_lock(self, key: str, lease: int, after: int, seconds: float) -> bool:
        return True  # as for any lease that is not in a queue

    def watching(self, keys: Range, after: int) -> AbstractContextManager[Watch]:
        assert self._machine.watches is not None
        return self._machine.watches.watch(keys, after)

    @property
    def forwarding(self) -> "SingleNodeStore":
        """The leader's store, which is this one unless `leader` is set."""
        return self if self.leader is None else self.leader

    patient = forwarding

    async def make_backup(self, *, timeout: float | None = None) -> ApiOutcome[SnapshotCopy]:
        self.timeouts.append(timeout)
        if self.error is not None:
            raise self.error
        self.backup = write_copy([], self.applied)
        return ApiOutcome(self.backup[0], self.applied, self.term)

    async def read_backup(self, offset: int, size: int) -> tuple[SnapshotCopy, bytes] | None:
        copy, data = self.backup
        if self.damages_backups:
            data = data[:-1] + b"\0"
        return copy, data[offset : offset + size]

    async def drop_backup(self, digest: bytes) -> None:
        if self.backup[0].digest == digest:
            self.backup = write_copy([], 0)

    async def take_snapshot(self) -> TakenSnapshot:
        if self.error is not None:
            raise self.error
        return TakenSnapshot(self.applied, 1, bytes_before=None, bytes_after=None)

    async def status(
        self,
        *,
        hash: bool = False,  # noqa: A002
        hash_index: int | None = None,
        timeout: float | None = None,
    ) -> Mapping[str, object]:
        seen: dict[str, object] = {"id": self.node_id, "term": self.term}
        if hash:
            digest, index = await self._machine.digest(hash_index)
            seen |= {"hash": digest.hex(), "hash_index": index}
        return seen

    async def ready(
        self, *, noleader: bool = False, max_staleness: float | None = None
    ) -> Readiness:
        self.readiness_options = noleader, max_staleness
        return self.readiness

    async def measured_facts(self) -> Facts:
        return self.facts()

    def facts(self) -> Facts:
        return Facts(
            node_id=self.node_id,
            cluster_id="c",
            version="0",
            boot=1,
            role="leader",
            term=self.term,
            leader_known=True,
            commit_index=self.applied + 2,
            applied=self.applied,
            log_entries=5,
            campaigns=1,
            leader_changes=2,
            reads={"linearizable": 6, "lease": 7, "stale": 8},
            messages={"sent": 3, "received": 4, "dropped": 5},
            disk_bytes={"database": 4096, "write_ahead_log": 32},
        )

    def _change(
        self, command: Command, timeout: float | None, session: SessionStamp | None
    ) -> Awaitable[ApiOutcome[Any]]:
        self.timeouts.append(timeout)
        return self._changed(command, session)

    async def _changed(self, command: Command, session: SessionStamp | None) -> ApiOutcome[Any]:
        if self.hang is not None:
            await self.hang.wait()
        if self.error is not None:
            raise self.error
        index = self.applied + 1
        (payload,) = await self._machine.apply([Entry(self.term, index, encode_command(command))])
        result = decode_result(payload)
        if isinstance(result, results.ConditionFailed):
            raise ConditionFailed(result.changed_index)
        if session is not None and isinstance(result, results.SessionUnknown):
            raise SessionUnknown(session.session)
        if session is not None and isinstance(result, results.SequencePassed):
            raise SequencePassed(session.session, session.sequence)
        return ApiOutcome(result, index, self.term)
