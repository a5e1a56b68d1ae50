"""A transaction that its session has run already is answered without reading its ranges again."""

import pytest

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.node.kv.commands import Transact, encode_command
from huffleraft.node.kv.results import decode_result
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Get, Transaction
from huffleraft.node.machine.commands import Register, SessionStamp
from tests.huffleraft.node.kv.memory_rows import MemoryRows


@pytest.mark.anyio
async def test_a_repeat_scans_nothing(monkeypatch):
    machine = await KvStateMachine.open(MemoryRows(), 0)
    command = encode_command(Transact(Transaction(then=(Get(prefix=""),)), SessionStamp(2, 1)))
    level = Configuration.of({"n1": "a:1"}, level=5)
    await machine.apply(
        [Entry(1, 1, level), Entry(1, 2, encode_command(Register())), Entry(1, 3, command)]
    )
    monkeypatch.delattr(MemoryRows, "scan")
    (result,) = await machine.apply([Entry(1, 4, command)])
    assert decode_result(result).replayed
