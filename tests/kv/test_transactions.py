"""Transactions, leases and the history of changes are what the log says, whatever is flushed."""

from collections.abc import Sequence

import anyio
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry, Snapshot
from huffleraft.errors import BadRequest, HistoryGone, InvalidKey, ValueTooLarge
from huffleraft.kv import branches, history, lease_steps, workspace
from huffleraft.kv.changes import KeyValue
from huffleraft.kv.commands import Command, Set, Transact, encode_command
from huffleraft.kv.key_rows import state_of
from huffleraft.kv.results import Transacted, TransactionRefused, decode_result
from huffleraft.kv.state_machine import KvStateMachine
from huffleraft.kv.transactions import (
    Add,
    Compare,
    End,
    Get,
    Grant,
    Put,
    Transaction,
    check_transaction,
)
from huffleraft.kv.transactions import Delete as Remove
from huffleraft.machine.memtable import Bounds
from huffleraft.machine.ranges import Range
from tests.kv.memory_rows import MemoryRows
from tests.kv.test_snapshots import VOTERS, copied
from tests.kv.transaction_model import KEYS, Aloud, commands, keys, values

SMALL = Bounds(dirty_rows=2, dirty_bytes=64, cached_rows=2, cached_bytes=64)
LEVEL = Entry(1, 1, Configuration.of({"n1": "a:1"}, level=4))


def entries(asked: Sequence[Command]) -> list[Entry]:
    return [LEVEL, *(Entry(1, at, encode_command(one)) for at, one in enumerate(asked, start=2))]


@given(
    st.lists(commands, max_size=25),
    st.lists(st.integers(1, 5) | st.sampled_from(["flush", "crash", "copy"]), max_size=20),
)
def test_each_command_does_what_it_says_whatever_is_flushed_or_cut(
    asked: list[Command], moves: list[int | str]
) -> None:
    log, aloud = entries(asked), Aloud()
    told = [None, *(aloud.apply(at, one) for at, one in enumerate(asked, start=2))]

    async def scenario() -> None:
        rows = MemoryRows(pauses=[1, 0, 2] * 50)
        one = await KvStateMachine.open(rows, 0, SMALL)
        for move in [*moves, len(log)]:
            if isinstance(move, int):
                done = one.last_applied
                results = await one.apply(log[done : done + move])
                for result, expected in zip(results, told[done : done + move], strict=True):
                    assert_told(decode_result(result) if result else None, expected)
            elif move == "flush":
                await one.flush()
            elif move == "crash":
                one = await KvStateMachine.open(rows, rows.last_applied, SMALL)
            else:
                copy = await one.copy()
                copied, rows = rows.copies[copy.digest], MemoryRows()
                rows.rows, rows.last_applied = dict(copied.rows), copy.index
                one = await KvStateMachine.open(rows, rows.last_applied, SMALL)
        other = await KvStateMachine.open(MemoryRows(), 0)
        for entry in log:
            await other.apply([entry])
        assert await one.digest() == await other.digest()
        found = {key: state_of(row) for key, row in rows.rows.items() if key in KEYS}
        assert {key: tuple(state) for key, state in found.items()} == {
            key: tuple(vars(cell).values()) for key, cell in aloud.cells.items()
        }
        assert one.leases == other.leases == aloud.leases
        assert one.watches is not None
        assert other.watches is not None
        assert list(one.watches.history.since(0)) == list(other.watches.history.since(0))

    anyio.run(scenario)


def assert_told(result: object, expected: object) -> None:
    """That the machine's *result* says what the model does."""
    match result:
        case TransactionRefused(fault=fault):
            assert fault == expected
        case Transacted(succeeded=succeeded, steps=steps):
            assert_done(succeeded, steps, expected)
        case _:
            assert expected is None


def assert_done(succeeded: bool | None, steps: Sequence[branches.Done], expected: object) -> None:
    assert isinstance(expected, tuple)
    assert succeeded == expected[0]
    for done, one in zip(steps, expected[1], strict=True):
        match one:
            case None:
                assert done.count == 1
            case (bool(), list()):
                assert_done(done.succeeded, done.steps, one)
            case list():
                assert [(found.key, found.value) for found in done.keys] == one
            case int():
                assert one in (done.count, done.lease, number_in(done.keys))


def number_in(keys: Sequence[KeyValue]) -> int | None:
    return int(keys[0].value or b"") if keys else None


# One rule each.


async def opened(*log: Command) -> tuple[KvStateMachine, list[object]]:
    one = await KvStateMachine.open(MemoryRows(), 0)
    results = await one.apply(entries(log))
    return one, [decode_result(result) for result in results[1:]]


@pytest.mark.anyio
async def test_a_step_that_cannot_be_done_undoes_all(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(workspace, "RANGE_KEYS_MAX", 3)
    puts = tuple(Put(f"k/{number}", b"") for number in range(4))
    one, results = await opened(
        Transact(Transaction(then=puts)),
        Transact(Transaction(then=(Put("other", b""), Remove(prefix="k/")))),
        Transact(Transaction(then=(Remove(key="k/0"), Remove(prefix="k/")))),
    )
    assert isinstance(results[1], TransactionRefused)
    assert results[1].fault == "too-much"
    assert isinstance(results[2], Transacted)
    assert results[2].steps[1].count == 3
    assert one.watches is not None
    assert [at for at, _ in one.watches.history.since(0)] == [2, 4]


@pytest.mark.anyio
async def test_only_a_leader_of_the_entrys_own_term_ends_a_lease() -> None:
    grant = Transact(Transaction(then=(Put("a", b"", ttl=5),)))
    one, results = await opened(grant)
    assert isinstance(results[0], Transacted)
    lease = results[0].steps[0].lease
    for term, left in ((4, 1), (5, 0)):
        end = Transact(Transaction(then=(End(lease, term=5),)))
        await one.apply([Entry(term, one.last_applied + 1, encode_command(end))])
        assert len(one.leases) == left


@pytest.mark.anyio
async def test_a_lease_with_many_keys_ends_in_several_entries(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(lease_steps, "LEASE_KEYS_AT_ONCE", 2)
    puts = tuple(Put(f"{number}", b"", lease=7) for number in range(5))
    end = Transact(Transaction(then=(End(7),)))
    late = Transact(Transaction(then=(Put("late", b"", lease=7),)))
    one, results = await opened(
        Transact(Transaction(then=(Grant(5, 7), *puts))), end, late, end, end
    )
    assert isinstance(results[2], TransactionRefused)
    assert results[2].fault == "lease-unknown"
    assert [one.steps[0].count for one in results[1:] if isinstance(one, Transacted)] == [2, 2, 1]
    assert not one.leases


@pytest.mark.anyio
async def test_the_oldest_changes_go_first_and_a_watch_is_told_so(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(history, "_PART_BYTES", 500)
    monkeypatch.setattr(history, "HISTORY_BYTES", 2_000)
    rows = MemoryRows()
    one = await KvStateMachine.open(rows, 0)
    log = entries([Set("a", b"%d" % number) for number in range(50)])
    await one.apply(log[:30])
    await one.flush()
    await one.apply(log[30:])
    await one.flush()
    assert one.watches is not None
    first = one.watches.history.first
    assert 30 < first < 51
    known = [at for at, _ in one.watches.history.since(0)]
    assert known == list(range(first, 52))
    again = await KvStateMachine.open(rows, rows.last_applied)
    assert again.watches is not None
    assert again.watches.history.first == first
    assert [at for at, _ in again.watches.history.since(0)] == known
    for after in (first - 1, first):
        with again.watches.watch(Range.of_prefix(""), after) as watch:
            assert (await watch.next())[0].index == after + 1
    with again.watches.watch(Range.of_key("none"), first - 2) as watch, pytest.raises(HistoryGone):
        await watch.next()


def test_what_no_node_would_run_is_refused_before_it_is_asked() -> None:
    nested = Transaction()
    for _ in range(5):
        nested = Transaction(then=(nested,))
    for wrong, error in (
        (nested, BadRequest),
        (Transaction(then=(Get("a"),) * 129), BadRequest),
        (Transaction(when=(Compare("a", of="version", to=b"1"),)), BadRequest),
        (Transaction(then=(Get(),)), BadRequest),
        (Transaction(then=(Get("a", prefix="b"),)), BadRequest),
        (Transaction(then=(Put("a", b"", lease=1, ttl=1),)), BadRequest),
        (Transaction(then=(Add(""),)), InvalidKey),
        (Transaction(then=(Put("a", b"x" * (1 << 20) + b"x"),)), ValueTooLarge),
    ):
        with pytest.raises(error):
            check_transaction(wrong)


# Watches.


@settings(max_examples=40)
@given(
    st.lists(commands | st.builds(Set, keys, values), min_size=9, max_size=30),
    st.integers(0, 9),
    st.lists(st.tuples(st.integers(1, 6), st.booleans()), min_size=3, max_size=9),
)
def test_a_watch_is_told_each_change_once_and_in_order(
    asked: list[Command], after: int, steps: list[tuple[int, bool]]
) -> None:
    log = entries(asked)

    async def scenario() -> None:
        rows = MemoryRows()
        one = await KvStateMachine.open(rows, 0)
        await one.apply(log[:1])
        assert one.watches is not None
        watched = Range.of_prefix("a")
        told: list[int] = []
        with one.watches.watch(watched, after) as watch:
            for count, by_snapshot in [*steps, (len(log), False)]:
                end = min(one.last_applied + count, len(log))
                if by_snapshot:
                    rows.staged = await copied(log[:end])
                    await one.restore(Snapshot(end, 1, VOTERS))
                else:
                    await one.apply(log[one.last_applied : end])
                with anyio.move_on_after(0):
                    while True:
                        told += [change.index for change in await watch.next()]
            assert watch.told == max(after, one.last_applied)
        changed = one.watches.history.since(after + 1)
        assert told == [at for at, rows in changed if any(watched.holds(key) for key, _ in rows)]

    anyio.run(scenario)
