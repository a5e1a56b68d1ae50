"""The state hash as of one index, whatever is applied, flushed or replaced beside it."""

from itertools import cycle

import anyio
import pytest
from anyio.lowlevel import checkpoint
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from huffleraft.core.log import Entry, Snapshot
from huffleraft.errors import IndexMissed
from huffleraft.node.kv.commands import Set
from huffleraft.node.kv.queries import Found
from huffleraft.node.kv.state_machine import KvStateMachine
from tests.huffleraft.node.kv.logs import entry, logs
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.kv.test_snapshots import VOTERS, copied
from tests.huffleraft.node.kv.test_write_behind import SMALL, Told, decoded, get


@pytest.mark.long
@settings(max_examples=2 * settings().max_examples, phases=set(Phase) - {Phase.explain})
@given(logs(), st.integers(0, 20), st.integers(1, 9), st.lists(st.integers(0, 3), min_size=1))
def test_it_is_of_that_very_index_also_within_a_batch(
    log: list[Entry], index: int, batch: int, pauses: list[int]
) -> None:
    index = min(index, len(log))

    async def scenario() -> None:
        told = Told.of(log)
        one = await KvStateMachine.open(MemoryRows(cycle(pauses)), 0, SMALL)
        results: list[bytes] = []

        async def apply() -> None:
            await checkpoint()
            for start in range(0, len(log), batch):
                results.extend(await one.apply(log[start : start + batch]))
                await checkpoint()

        async with anyio.create_task_group() as group:
            group.start_soon(apply)
            assert await one.digest(index) == (told.digests[index], index)
        assert decoded(results) == told.results
        assert await one.digest() == (told.digests[-1], len(log))

    anyio.run(scenario)


@pytest.mark.anyio
async def test_an_index_that_was_passed_is_missed() -> None:
    one = await KvStateMachine.open(MemoryRows(), 0)
    await one.apply([entry(1, Set("k", b"1")), entry(2, Set("k", b"2"))])

    with pytest.raises(IndexMissed) as missed:
        await one.digest(1)

    assert (missed.value.index, missed.value.applied) == (1, 2)


@pytest.mark.anyio
async def test_who_waits_for_an_index_and_gives_up_has_changed_nothing() -> None:
    log = [entry(1, Set("k", b"1")), entry(2, Set("k", b"2"))]
    one = await KvStateMachine.open(MemoryRows(), 0)
    async with anyio.create_task_group() as group:
        group.start_soon(one.digest, 1)
        await anyio.wait_all_tasks_blocked()
        await one.apply(log)  # what is to be hashed is set aside, and nobody takes it any more
        group.cancel_scope.cancel()

    assert await get(one, "k") == Found(b"2", 2, 2, 2)
    assert await one.digest() == (Told.of(log).digests[-1], 2)


@pytest.mark.anyio
async def test_a_restore_waits_for_nobody_who_waits_for_an_index() -> None:
    rows = MemoryRows()
    one = await KvStateMachine.open(rows, 0)
    log = [entry(index, Set("k", b"1")) for index in range(1, 4)]
    rows.staged = await copied(log)
    missed: list[IndexMissed] = []

    async def digest() -> None:
        with pytest.raises(IndexMissed) as error:
            await one.digest(9)
        missed.append(error.value)

    with anyio.fail_after(1):
        async with anyio.create_task_group() as group:
            group.start_soon(digest)
            await anyio.wait_all_tasks_blocked()
            await one.restore(Snapshot(3, 1, VOTERS))

    assert missed[0].index == 9
    assert await one.digest(3) == (Told.of(log).digests[-1], 3)


@pytest.mark.anyio
async def test_a_flush_waits_for_a_hash_only_until_the_rows_are_frozen(monkeypatch) -> None:
    rows, may_freeze, may_end = MemoryRows(), anyio.Event(), anyio.Event()
    one = await KvStateMachine.open(rows, 0)

    async def digest(on_frozen) -> bytes:
        await may_freeze.wait()
        on_frozen()
        await may_end.wait()
        return b""

    monkeypatch.setattr(rows, "digest", digest)
    async with anyio.create_task_group() as group:
        group.start_soon(one.digest)
        await anyio.wait_all_tasks_blocked()
        await one.apply([entry(1, Set("k", b"1"))])
        group.start_soon(one.flush)
        await anyio.wait_all_tasks_blocked()
        before = one.flushed_index
        may_freeze.set()
        await anyio.wait_all_tasks_blocked()
        after = one.flushed_index
        may_end.set()

    assert (before, after) == (0, 1)
