"""A class with tables does what the same class does with dicts, wherever its rows lie."""

from typing import ClassVar

import anyio
import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft import At, MemoryDisk, RaftMachine, Table, command, query
from huffleraft.core.log import Entry
from huffleraft.errors import ConfigurationInvalid, MethodRaised
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import TIME, Call, Raised, Returned, decode_result
from huffleraft.node.classes.methods import methods_of
from huffleraft.node.machine.format import encode
from huffleraft.node.machine.memtable import Bounds
from huffleraft.testing import check_machine
from tests.huffleraft.node.kv.memory_rows import MemoryRows

SMALL = Bounds(dirty_rows=2, dirty_bytes=64, cached_rows=1, cached_bytes=20)


class Bank:
    cents: Table[int]
    notes: Table[list[str]]

    @command
    def pay(self, payer: str, payee: str, cents: int) -> int:
        self.cents[payer] = self.cents.get(payer, 0) - cents
        self.cents[payee] = self.cents.get(payee, 0) + cents
        self.notes[payer] = [*self.notes.get(payer, []), payee]
        if self.cents[payer] < -5:
            raise ValueError
        return self.cents[payer]

    @command
    def close(self, prefix: str, at: At = At.FILLED_IN) -> int:
        names = [name for name in self.cents if name.startswith(prefix)]
        for name in names:
            del self.cents[name]
        self.notes.pop(prefix, None)
        return len(names)

    @query
    def all(self) -> list[tuple[str, int]]:
        return list(self.cents.items())

    @query
    def of(self, name: str) -> int | None:
        return self.cents.get(name)

    @query
    def moment(self, at: At = At.FILLED_IN) -> tuple[int, float]:
        return at.index, at.time


names = st.sampled_from(["a", "ab", "ä", "b"])
calls = st.one_of(
    st.tuples(st.just("pay"), names, names, st.integers(0, 4)),
    st.tuples(st.just("close"), names),
)
METHODS = methods_of(Bank)


def packed(name: str, *arguments: object) -> bytes:
    return encode(Call(name, METHODS[name].pack(METHODS[name].in_order(arguments, {}))))


@pytest.mark.long
@given(st.lists(calls, max_size=20), st.lists(st.integers(1, 4) | st.none(), max_size=10))
def test_it_is_as_with_dicts(asked: list[tuple[str, ...]], moves: list[int | None]) -> None:
    log = [Entry(1, at, packed(*one) + TIME.pack(0)) for at, one in enumerate(asked, start=1)]

    async def scenario() -> None:
        rows = MemoryRows(pauses=[1, 0] * 200)
        one = await ClassMachine.open(rows, 0, SMALL, kind=Bank)
        plain = Bank()
        plain.cents, plain.notes = {}, {}  # type: ignore[assignment]
        told = []
        for name, *arguments in asked:
            before = dict(plain.cents), dict(plain.notes)
            try:
                told.append(getattr(plain, name)(*arguments))
            except ValueError:
                plain.cents, plain.notes = before  # type: ignore[assignment]
                told.append("ValueError")
        for move in [*moves, len(log) + 1]:
            if move is None:
                await one.flush()
                one = await ClassMachine.open(rows, rows.last_applied, SMALL, kind=Bank)
                continue
            done = one.last_applied
            results = [decode_result(one) for one in await one.apply(log[done : done + move])]
            for result, expected in zip(results, told[done : done + move], strict=True):
                match result:
                    case Returned(value=value):
                        assert METHODS["pay"].result(value) == expected
                    case Raised(error=error):
                        assert error == expected
        found = decode_result(await one.query(packed("all")))
        assert isinstance(found, Returned)
        assert METHODS["all"].result(found.value) == sorted(plain.cents.items())

    anyio.run(scenario)


@pytest.mark.anyio
async def test_a_query_beside_commands_and_flushes_sees_one_moment() -> None:
    rows = MemoryRows(pauses=[2, 1, 0, 3] * 2_000)
    one = await ClassMachine.open(rows, 0, SMALL, kind=Bank)
    totals: list[int] = []

    async def ask() -> None:
        while len(totals) < 50:
            found = decode_result(await one.query(packed("all")))
            assert isinstance(found, Returned)
            totals.append(sum(cents for _, cents in METHODS["all"].result(found.value)))
            found = decode_result(await one.query(packed("moment")))
            assert isinstance(found, Returned)
            index, time = METHODS["moment"].result(found.value)
            assert index == time
            await anyio.lowlevel.checkpoint()

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(ask)
        for index in range(1, 100):
            pay = packed("pay", "ab"[index % 2], "ba"[index % 2], 3)
            await one.apply([Entry(1, index, pay + TIME.pack(index))])
            if index % 3 == 0:
                await one.flush()
    assert set(totals) == {0}


@pytest.mark.long
def test_the_kit_takes_such_a_class() -> None:
    check_machine(Bank, examples=20)


def test_tables_beside_attributes_cannot_run_on_every_node() -> None:
    class Mixed:
        __runs_on__ = "every-node"
        rows: Table[int]

        def __init__(self) -> None:
            self.total = 0

        @command
        def add(self) -> None: ...

    with (
        pytest.raises(ConfigurationInvalid, match="must run on the leader"),
        RaftMachine.open(Mixed, MemoryDisk()),
    ):
        pass


def test_a_class_attribute_without_an_annotation_is_no_state_beside_tables() -> None:
    class Counted:
        rows: Table[int]
        MOST: ClassVar = 5
        total = 0

        @command
        def add(self, amount: int) -> int:
            self.rows["sum"] = min(self.MOST, self.rows.get("sum", 0) + amount)
            return self.rows["sum"]

        @command
        def count(self) -> None:
            self.total += 1

    with RaftMachine.open(Counted, MemoryDisk()) as counted:
        assert [counted.call(Counted.add, 3) for _ in range(2)] == [3, 5]
        with pytest.raises(MethodRaised, match="TypeError"):
            counted.call(Counted.count)
