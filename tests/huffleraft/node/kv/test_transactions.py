"""Single rules of transactions, leases and the history. `test_model` checks them all together."""

from collections.abc import Sequence

import pytest

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.errors import BadRequest, HistoryGone, InvalidKey, ValueTooLarge
from huffleraft.node.kv import history, lease_steps, workspace
from huffleraft.node.kv.commands import Command, Set, Transact, encode_command
from huffleraft.node.kv.results import Transacted, TransactionRefused, decode_result
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import (
    Add,
    Compare,
    End,
    Get,
    Grant,
    Put,
    Transaction,
    check_transaction,
)
from huffleraft.node.kv.transactions import Delete as Remove
from huffleraft.node.machine.ranges import Range
from tests.huffleraft.node.kv.memory_rows import MemoryRows

LEVEL = Entry(1, 1, Configuration.of({"n1": "a:1"}, level=4))


def entries(asked: Sequence[Command]) -> list[Entry]:
    return [LEVEL, *(Entry(1, at, encode_command(one)) for at, one in enumerate(asked, start=2))]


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
        (Transaction(then=(Remove(range=("aaaa", "zzzz")),)), BadRequest),
        (Transaction(then=(Get("a", prefix="b"),)), BadRequest),
        (Transaction(then=(Put("a", b"", lease=1, ttl=1),)), BadRequest),
        (Transaction(then=(Add(""),)), InvalidKey),
        (Transaction(then=(Put("a", b"x" * (1 << 20) + b"x"),)), ValueTooLarge),
    ):
        with pytest.raises(error):
            check_transaction(wrong)
