"""What a state machine does about large transactions, large results and many watches."""

from random import Random

import anyio
import pytest

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.node.kv.commands import Set, Transact, encode_command
from huffleraft.node.kv.costs import Cost
from huffleraft.node.kv.coverage import COVERAGE_SINCE
from huffleraft.node.kv.history import History
from huffleraft.node.kv.limits import READ_BYTES_MAX
from huffleraft.node.kv.results import Transacted, decode_result
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Add, Compare, Delete, End, Get, Grant, Put, Transaction
from huffleraft.node.kv.watching import Watches
from huffleraft.node.machine.ranges import Range
from huffleraft.node.ports import Row
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.support.small_limits import small_limits

pytestmark = pytest.mark.anyio

MB = 1_000_000


def then(*steps):
    return Transaction(then=steps)


async def machine_with(*commands, level=COVERAGE_SINCE):
    machine = await KvStateMachine.open(MemoryRows(), 0)
    await machine.apply([Entry(1, 1, Configuration.of({"n1": "a:1"}, level=level))])
    await machine.apply(entries_for(machine, *commands))
    return machine


def entries_for(machine, *commands):
    return tuple(
        Entry(1, index, encode_command(Transact(one) if isinstance(one, Transaction) else one))
        for index, one in enumerate(commands, machine.last_applied + 1)
    )


@pytest.mark.parametrize(
    "limit, total, steps",
    [
        ("KEYS", 6, (Get(prefix="a"), Get("a1"), Get(prefix="a"), End(1))),
        ("VALUE_BYTES", 12, (Get(prefix="a", values=False), Delete(prefix="a"))),
        ("KEPT_BYTES", 7, (Put("a1", None), Put("new", b"not kept"), Get(prefix="a"))),
    ],
)
@pytest.mark.parametrize("level", [COVERAGE_SINCE - 1, COVERAGE_SINCE])
@pytest.mark.parametrize("excess", [0, 1])
async def test_the_steps_of_a_transaction_share_its_limits(limit, total, steps, level, excess):
    stored = then(Grant(5, 1), Put("a1", b"one", 1), Put("a2", b"two", 1))
    machine = await machine_with(stored, level=level)
    with small_limits({f"node.kv.limits.TRANSACTION_{limit}_MAX": total - excess}):
        (result,) = await machine.apply(entries_for(machine, then(*steps)))
    assert isinstance(decode_result(result), Transacted) == (not excess or level < COVERAGE_SINCE)


@pytest.mark.parametrize("is_flushed", [False, True])
async def test_the_cost_of_a_request_depends_on_what_it_covers(is_flushed):
    many = [Set(f"many/{number:03}", b"") for number in range(200)]
    machine = await machine_with(*many, Set("big", bytes(MB)), Set("few/1", b"12345"))
    if is_flushed:
        await machine.flush()
    for work, cost in (
        (then(Add("n"), Put("big", b""), End(7)), Cost()),
        (then(Get(prefix="few/")), Cost(False, 10)),
        (then(Get("big")), Cost(False, MB)),
        (then(Get("big", values=False)), Cost()),
        (then(*[Put("big", None)] * 3), Cost(True)),
        (then(then(Get(prefix="many/"))), Cost(True, READ_BYTES_MAX)),
        (Transaction((Compare(prefix="b", of="version"),)), Cost(True)),
        (then(*[Delete(prefix="none/")] * 9), Cost(True)),
        (Range.of_prefix("many/"), Cost(True)),
        (Range.between(b"many/000", b"many/100"), Cost()),
    ):
        assert await machine.cost(work) == cost, work
    assert await machine.cost(Range.of_prefix("many/"), 100) == Cost()


async def test_large_rows_that_only_the_disk_has_count_too():
    rows = MemoryRows()
    rows.rows |= {f"big/{number}": Row(bytes(100_000), 1, 1) for number in range(30)}
    machine = await KvStateMachine.open(rows, 0)
    for prefix, cost in (("big", Cost(True)), ("new", Cost())):
        assert await machine.cost(then(*[Delete(f"{prefix}/{n}") for n in range(30)])) == cost


async def test_the_rows_of_many_commands_are_fetched_in_parts(monkeypatch):
    machine, counts, fetch = await machine_with(), [], MemoryRows.fetch
    monkeypatch.setattr(
        MemoryRows, "fetch", lambda rows, keys: counts.append(len(keys)) or fetch(rows, keys)
    )
    commands = [then(*[Delete(f"{first}/{n}") for n in range(50)]) for first in range(5)]
    assert len(await machine.apply(entries_for(machine, *commands))) == 5
    assert counts == [100, 100, 50]


@pytest.mark.parametrize("read", [Get("big"), Get(prefix="big")])
async def test_applying_stops_once_the_results_are_too_large(read):
    machine = await machine_with(Set("big", bytes(1000)), Set("n", b"0"))
    entries = entries_for(machine, *[then(Add("n"), read)] * 7)
    sizes, counts = [], []
    while entries:
        results = machine.apply_at_once(entries, 2500) or await machine.apply(entries, 2500)
        entries = entries[len(results) :]
        sizes.append(len(results))
        counts += [int(decode_result(one).steps[0].keys[0].value) for one in results]
    assert (sizes, counts) == ([3, 3, 1], [1, 2, 3, 4, 5, 6, 7])


@pytest.mark.parametrize("count", [20, 400])
async def test_an_entry_wakes_exactly_the_watches_of_its_keys(count):
    chance = Random(count)
    names = [first + f"{number:03}" for first in "aé" for number in range(500)]
    keys, watches = chance.sample(names, count), Watches(History(1), lambda: 0)
    for _ in range(100):
        name, other = chance.choice(names), chance.choice(names)
        between = Range.between(name.encode(), other.encode())
        wanted = chance.choice([Range.of_key(name), Range.of_prefix(name[:3]), between])
        with watches.watch(wanted, 0) as watch:
            with anyio.move_on_after(0):
                await watch.next()
            watches.changed(1, tuple((key, None) for key in keys))
            assert watch.is_caught_up != any(map(wanted.holds, keys)), wanted


async def test_a_small_change_passes_the_watches_that_wait_for_a_large_one():
    watches, order = Watches(History(1), lambda: 2), []
    watches.history.add(1, (("large", Row(bytes(MB), 1, 1)),))
    watches.history.add(2, (("small", Row(b"", 1, 2)),))

    async def follow(key):
        with watches.watch(Range.of_key(key), 0) as watch:
            order.append((await watch.next())[0].keys[0].key)

    async with anyio.create_task_group() as tasks:
        for key in [*["large"] * 50, "small"]:
            tasks.start_soon(follow, key)
    assert order.index("small") < 3
    assert len(order) == 51
