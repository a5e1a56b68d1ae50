"""Ranges that are read whole: each is the state at one index, and holds clients' keys alone."""

from itertools import cycle

import anyio
import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex
from huffleraft.node.kv.commands import Command, Set, Transact, encode_command
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from huffleraft.node.kv.queries import (
    SELECTED_BYTES_MAX,
    Answer,
    LeaseHeld,
    LeaseKeys,
    Select,
    Selected,
    decode_answer,
    encode_query,
)
from huffleraft.node.kv.results import Transacted, decode_result
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Delete, Get, Grant, Put, Transaction
from huffleraft.node.machine.ranges import Range
from huffleraft.node.machine.results import Refused
from huffleraft.node.ports import Row
from tests.huffleraft.node.kv.logs import entry
from tests.huffleraft.node.kv.memory_rows import MemoryRows
from tests.huffleraft.node.kv.test_scan import KEYS, SMALL, logs, states

STRAY = (b"", b"\0", b"a0", b"a\xff", b"\xc3", b"\xff", b"\xff\xff")
ENDS = (*(key.encode() for key in KEYS), *STRAY)
selects = st.builds(
    Select, st.sampled_from(ENDS), st.sampled_from(ENDS), st.integers(0, 3), st.booleans()
)


async def asked(one: KvStateMachine, query: Select | LeaseKeys) -> Answer:
    return decode_answer(await one.query(encode_query(query)))


def require_true(found: Answer, select: Select, rows: dict[str, Row]) -> None:
    """*found* is what *select* asks of *rows*, said as plainly as can be."""
    assert isinstance(found, Selected)
    there = [
        (key, row)
        for key, row in sorted(rows.items(), key=lambda item: item[0].encode())
        if key.encode() >= select.first and (not select.end or key.encode() < select.end)
    ]
    assert found.count == len(there)
    wanted = [
        (key, row.value if select.values else None, row.version, row.changed_index)
        for key, row in (there[: select.limit] if select.limit else there)
    ]
    assert [(one.key, one.value, one.version, one.index) for one in found.keys] == wanted


@pytest.mark.long
@pytest.mark.timeout(300)  # a failure is shrunk before it is told
@settings(max_examples=3 * settings().max_examples, phases=set(Phase) - {Phase.explain})
@given(
    logs,
    st.lists(st.integers(0, 4), min_size=1, max_size=20),
    st.lists(selects, min_size=1, max_size=12),
)
def test_each_is_the_state_at_its_index_whatever_is_applied_and_flushed_beside(
    log: list[Entry], pauses: list[int], all_asked: list[Select]
) -> None:
    async def scenario() -> None:
        told = states(log)
        one = await KvStateMachine.open(MemoryRows(cycle(pauses)), 0, SMALL)

        async def apply() -> None:
            for number in range(len(log)):
                await one.apply(log[number : number + 1])

        async def write_behind() -> None:
            while one.last_applied < len(log):
                await one.flush()
                await anyio.lowlevel.checkpoint()

        async def read() -> None:
            for select in all_asked:
                found = await asked(one, select)
                assert isinstance(found, Selected)
                require_true(found, select, told[found.applied_index])

        async with anyio.create_task_group() as group:
            for task in (apply, write_behind, read):
                group.start_soon(task)
        await one.flush()
        for select in all_asked:
            require_true(await asked(one, select), select, told[-1])

    anyio.run(scenario)


async def machine(*commands: Command) -> tuple[KvStateMachine, list[bytes]]:
    """One of level 4 that has applied *commands* from index 2 on, and what they came to."""
    one = await KvStateMachine.open(MemoryRows(), 0)
    level = Entry(1, 1, Configuration.of({"n1": "a:1"}, level=4))
    log = [
        Entry(1, LogIndex(index), encode_command(command))
        for index, command in enumerate(commands, start=2)
    ]
    return one, list(await one.apply([level, *log]))


@pytest.mark.anyio
@pytest.mark.parametrize("flushed", [True, False])
async def test_no_range_holds_the_stores_own_rows(flushed: bool) -> None:
    everything = b"\0", b"\xff\xff\xff"
    one, _ = await machine(Transact(Transaction(then=(Grant(9, 7), Put("k", b"", 7)))))
    if flushed:
        await one.flush()
    for first, end in (everything, (b"\xff", b""), (b"\xffl", b"\xffl\0"), (b"\xffl", b"\xffm")):
        found = await asked(one, Select(first, end, 0, values=True))
        assert isinstance(found, Selected)
        assert [key.key for key in found.keys] == ["k"] * (first == b"\0")
    steps = Get(range=everything), Delete(range=everything), Get(range=everything)
    (told,) = await one.apply([entry(3, Transact(Transaction(then=steps)))])
    done = decode_result(told)
    assert isinstance(done, Transacted)
    assert [step.count for step in done.steps] == [1, 1, 0]
    assert await asked(one, LeaseKeys(7)) == LeaseHeld(9, ())


@pytest.mark.anyio
@pytest.mark.parametrize("flushed", [True, False])
async def test_a_lease_tells_its_term_and_keys(flushed: bool) -> None:
    puts = Transaction(then=(Grant(9, 7), Put("b", b"", 7), Put("a", b"", 7), Put("c", b"")))
    one, _ = await machine(Transact(puts))
    if flushed:
        await one.flush()
    assert await asked(one, LeaseKeys(7)) == LeaseHeld(9, ("a", "b"))
    assert await asked(one, LeaseKeys(8)) == LeaseHeld(0, ())


@pytest.mark.anyio
async def test_a_range_that_is_too_large_is_refused_and_its_beginning_is_not() -> None:
    large = bytes(VALUE_BYTES_MAX)
    count = SELECTED_BYTES_MAX // VALUE_BYTES_MAX + 1
    one, _ = await machine(*(Set(f"k{number:02}", large) for number in range(count)))
    await one.flush()
    assert isinstance(await asked(one, Select(b"k", b"", 0, values=True)), Refused)
    found = await asked(one, Select(b"k", b"", 2, values=True))
    assert isinstance(found, Selected)
    assert (len(found.keys), found.count) == (2, count)
    found = await asked(one, Select(b"k", b"", 0, values=False))
    assert isinstance(found, Selected)
    assert len(found.keys) == count


@pytest.mark.parametrize(
    "first, end, prefix",
    [
        (b"/a/", b"/a0", "/a/"),
        (b"/a/", b"/b", "/a"),
        (b"/a/x", b"/a/z", "/a/"),
        (b"a", b"a\0", "a"),
        (b"a", b"", ""),
        (b"", b"a", ""),
        ("é".encode(), b"\xc3\xaa", "é"),
        (b"a\xc3\xa9", b"a\xc4", "a"),
        (b"b", b"a", ""),
        (b"\xff\xff", b"\xff", ""),
    ],
)
def test_a_range_knows_what_all_its_keys_begin_with(first: bytes, end: bytes, prefix: str) -> None:
    assert Range.between(first, end).prefix == prefix
