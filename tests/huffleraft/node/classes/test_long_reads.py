"""A read of many pages finishes, and is current, although a flush follows every page."""

import math

import pytest

from huffleraft.core.log import Entry
from huffleraft.node.classes.leader import machine
from huffleraft.node.classes.listings import Listing
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import TIME, decode_result
from huffleraft.node.kv.commands import Delete, Set, encode_command
from huffleraft.node.kv.queries import Select, decode_answer, encode_query
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine import row_reader
from huffleraft.node.machine.memtable import Bounds
from tests.huffleraft.node.classes.test_tables import METHODS, Bank, packed
from tests.huffleraft.node.kv.memory_rows import MemoryRows

pytestmark = pytest.mark.anyio

NAMES = [f"k{number:02}" for number in range(12)]


class BusyRows(MemoryRows):
    """After each read by a query, the next of `commands` is applied and flushed."""

    def __init__(self, monkeypatch):
        super().__init__()
        monkeypatch.setattr(row_reader, "_RANGE_ROWS", 2)
        monkeypatch.setattr(Listing, "page_size", (2, 1 << 20))
        self.commands, self._is_applying = [], False

    async def apply(self, command):
        self._is_applying = True
        await self.machine.apply([Entry(1, self.machine.last_applied + 1, command)])
        await self.machine.flush()
        self._is_applying = False

    async def _then_apply(self, found):
        if self.commands and not self._is_applying:
            await self.apply(self.commands.pop(0))
        return found

    async def fetch(self, keys):
        return await self._then_apply(await super().fetch(keys))

    async def scan(self, prefix, first, **limits):
        return await self._then_apply(await super().scan(prefix, first, **limits))


@pytest.mark.parametrize("remembered, finishes", [(32, True), (2, False)])
async def test_a_range_of_keys(monkeypatch, remembered, finishes):
    rows = BusyRows(monkeypatch)
    bounds = Bounds(cached_rows=1, remembered_flushes=remembered)
    rows.machine = await KvStateMachine.open(rows, 0, bounds)
    for name in NAMES:
        await rows.apply(encode_command(Set(name, b"old")))
    changes = [Set("k00", b"new"), Delete("k01"), Set("k00a", b"new"), *[Set("z", b"")] * 30]
    rows.commands = list(map(encode_command, changes))

    found = decode_answer(await rows.machine.query(encode_query(Select(b"k", b"l", 0, True))))

    wanted = dict.fromkeys(NAMES[2:], b"old") | {"k00": b"new", "k00a": b"new"}
    assert {one.key: one.value for one in found.keys} == wanted
    assert bool(rows.commands) == finishes


@pytest.mark.parametrize("remembered, finishes", [(32, True), (2, False)])
async def test_a_query_of_a_whole_table(monkeypatch, remembered, finishes):
    monkeypatch.setattr(machine, "_INTERRUPTIONS_MAX", math.inf)  # It would block, and so finish.
    rows = BusyRows(monkeypatch)
    bounds = Bounds(cached_rows=1, remembered_flushes=remembered)
    rows.machine = await ClassMachine.open(rows, 0, bounds, kind=Bank)
    for name in NAMES:
        await rows.apply(packed("pay", name, name, 0) + TIME.pack(1))
    payees = [f"a{number:02}" for number in range(3)] + NAMES * 4
    rows.commands = [packed("pay", "k00", payee, 0 if payee == "k00" else -1) for payee in payees]
    rows.commands = [command + TIME.pack(1) for command in rows.commands]

    found = decode_result(await rows.machine.query(packed("all")))

    assert bool(rows.commands) == finishes
    rows.commands = []
    assert found == decode_result(await rows.machine.query(packed("all")))
    assert len(METHODS["all"].result(found.value)) == len(NAMES) + 3
