"""The state check finds any damage to any one row or session, on the leader or on a follower."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any

import anyio
import msgspec
import pytest

from huffleraft import MemoryCluster, MemoryDisk, Table, command
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.codec.keys import OWN
from huffleraft.node.codec.peer_messages import HashRequest
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine import frozen_state
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.ports import Row
from huffleraft.node.runtime.findings import Findings, compare
from huffleraft.node.store.memory import MemoryStore

pytestmark = [pytest.mark.anyio, pytest.mark.long]

KEYS = ["\1", "a", "a\1", "a/b", "b", "é", "\uffff", "\U0010ffff", *(f"k{n}" for n in range(9))]


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(autouse=True, params=[1, 3])
def small_slices(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(frozen_state, "SLICE_ROWS", request.param)
    monkeypatch.setattr(frozen_state, "PAGE_ROWS", 2)


async def open_machine(disk: MemoryDisk, kind: type | None) -> Any:
    store = MemoryStore(disk)
    if kind is None:
        return await KvStateMachine.open(store, disk.last_applied)
    return await ClassMachine.open(store, disk.last_applied, kind=kind)


async def agree(leader: Any, follower: Any) -> bool:
    """Whether one pass, which skips new rows as a node's does, finds the two states equal."""
    findings = Findings("n1", lambda _: False)
    while findings.index is None and not findings.diverged:
        first = findings.next_key
        end, is_skipped = await leader.find_slice(first, findings.began if first else None)
        hashes: dict[str, dict[str, bytes]] = {"n1": {}, "n2": {}}
        for node, machine in {} if is_skipped else {"n1": leader, "n2": follower}.items():
            state = machine.freeze(memory=first == b"")
            hashes[node] = await state.hash_rows(first, end) | await state.hash_memory()
        findings.record(compare(HashRequest(leader.last_applied, first, end), hashes))
    return not findings.diverged


def flipped(data: bytes, place: int) -> bytes:
    changed = bytearray(data or b"\0")
    changed[place] ^= 1
    return bytes(changed)


def damaged_rows(row: Row) -> Iterator[Row]:
    yield row._replace(value=flipped(row.value, 0))
    yield row._replace(value=flipped(row.value, -1))
    yield row._replace(value=row.value[:1] if len(row.value) > 1 else b"longer")
    yield row._replace(version=row.version + 1)
    yield row._replace(changed_index=row.changed_index + 1)
    yield row._replace(changed_index=2**40)


def damaged_disks(disk: MemoryDisk) -> Iterator[tuple[str, MemoryDisk]]:
    """Yield each key or session, with a disk on which it is changed, missing or duplicated."""
    for key, row in disk.rows.items():
        without = {other: one for other, one in disk.rows.items() if other != key}
        changes = [{key: one} for one in damaged_rows(row)]
        for change in *changes, {}, {key: row, key + "0": row}:
            yield key, replace(disk, rows=without | change)
    for number, session in disk.sessions.items():
        others = {other: one for other, one in disk.sessions.items() if other != number}
        for sessions in (
            {},
            {number: session, 999: replace(session, used_index=999)},
            {number: replace(session, sequence=session.sequence + 1)},
            {number: replace(session, used_index=999)},
            {number: replace(session, result=flipped(session.result, -1))},
        ):
            yield f"session {number}", replace(disk, sessions=others | sessions)


async def unnoticed(disk: MemoryDisk, kind: type | None = None) -> Any:
    """Yield the key and the disk for each damage that neither a start nor the check detects."""
    intact = await open_machine(disk, kind)
    assert await agree(intact, await open_machine(disk, kind))
    for key, copy in damaged_disks(disk):
        damaged = None
        with suppress(Exception):  # a node that does not start serves no wrong data
            damaged = await open_machine(copy, kind)
        if damaged is not None and (await agree(intact, damaged) or await agree(damaged, intact)):
            yield key, copy


async def test_damage_to_any_key_lease_lock_history_or_session_is_found() -> None:
    async with MemoryCluster.of_stores(1) as cluster:
        node = cluster["n1"]
        for key in KEYS + KEYS[::2]:
            await node.set(key, key.encode() * 2)
        await node.delete("k3")
        await node.set("b", b"", session=SessionStamp(await node.register_session(), 1))
        await node.register_session()
        async with node.lock("lock"), anyio.create_task_group() as waiters:
            waiters.start_soon(node.lock("lock").__aenter__)
            while sum(key.startswith(OWN + "q") for key in cluster.disks["n1"].rows) < 2:
                await node.take_snapshot()
            disk = cluster.disks["n1"]
            disk = replace(disk, rows=dict(disk.rows), sessions=dict(disk.sessions))
            waiters.cancel_scope.cancel()

    assert {key[1] for key in disk.rows if key.startswith(OWN)} == set("hklq")
    assert len(disk.sessions) >= 2
    assert [key async for key, _ in unnoticed(disk)] == []


class Tables:
    counts: Table[int]
    anything: Table[Any]

    @command
    def fill(self) -> None:
        for number, key in enumerate(KEYS[:6]):
            self.counts[key] = number
            self.anything[key] = {"number": number}


async def test_damage_to_any_row_of_a_table_is_found() -> None:
    async with MemoryCluster.of_machines(Tables, 1) as cluster:
        for _ in range(2):  # so that the cluster's time is not 0
            await cluster["n1"].call(Tables.fill)
        await cluster.stop("n1")
    disk = cluster.disks["n1"]

    def values(one: MemoryDisk) -> dict[str, bytes]:
        return {key: row.value for key, row in one.rows.items() if "/" in key}

    assert len(values(disk)) >= 12
    assert [k async for k, copy in unnoticed(disk, Tables) if values(copy) != values(disk)] == []


class Attributes:
    __runs_on__ = "every-node"
    declared: int = 0

    def __init__(self) -> None:
        self.initial = 0

    @command
    def fill(self) -> None:
        self.declared, self.initial, self.later = 1, 2, 3


@pytest.mark.parametrize("name", ["declared", "initial", "later"])
async def test_an_attribute_that_is_changed_or_missing_is_found(name: str) -> None:
    async with MemoryCluster.of_machines(Attributes, 1) as cluster:
        await cluster["n1"].call(Attributes.fill)
        await cluster.stop("n1")
    intact, other = [await open_machine(cluster.disks["n1"], Attributes) for _ in range(2)]
    assert await agree(intact, other)

    setattr(other._own.target, name, 9)
    assert not await agree(intact, other)
    delattr(other._own.target, name)
    assert not await agree(intact, other)


class OnLeader(Attributes):
    __runs_on__ = "leader"


async def test_damage_to_the_attributes_that_a_leader_has_logged_is_found() -> None:
    async with MemoryCluster.of_machines(OnLeader, 1) as cluster:
        await cluster["n1"].call(OnLeader.fill)
        await cluster.stop("n1")
    intact, other = [await open_machine(cluster.disks["n1"], OnLeader) for _ in range(2)]
    assert await agree(intact, other)

    other._logged.saved = flipped(other._logged.saved, 12)
    assert not await agree(intact, other)


async def test_rows_of_cluster_version_4_may_differ_in_the_order_of_a_set() -> None:
    async def holding(elements: list[str]) -> Any:
        rows = {"table/anything/a": Row(msgspec.msgpack.encode(elements), 1, 1)}
        return await open_machine(MemoryDisk(rows=rows, last_applied=1), Tables)

    assert await agree(await holding(["x", "y"]), await holding(["y", "x"]))
    assert not await agree(await holding(["x", "y"]), await holding(["x", "z"]))
