"""A signal handler may raise at any line. The next start must still equal a replay of the log."""

import sys
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

import pytest

import huffleraft
from huffleraft import Table, command
from huffleraft.core import Configuration, Entry, Snapshot
from huffleraft.errors import StateNotSaved
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import encode_entry
from huffleraft.node.codec import levels
from huffleraft.node.kv.commands import Set, encode_command
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine.commands import Register, SessionStamp
from huffleraft.node.machine.format import encode
from tests.huffleraft.node.classes.replica import SESSION, call
from tests.huffleraft.node.kv.memory_rows import Copied, MemoryRows

PACKAGE = Path(huffleraft.__file__).parent
TRACED = tuple(str(PACKAGE / "node" / name) for name in ("machine", "classes", "kv"))


class Bank:
    a: int = 100
    b: int = 0

    @command
    def transfer(self, amount: int) -> None:
        self.a -= amount
        self.b += amount


class TableBank:
    cents: Table[int]

    @command
    def transfer(self, amount: int) -> None:
        self.cents["a"] = self.cents.get("a", 100) - amount
        self.cents["b"] = self.cents.get("b", 0) + amount


def build_log(kind):
    """Return seven entries for the class *kind*, or for the key-value store if it is None."""
    if kind is None:
        sets = [Set("a", b"%d" % n, SessionStamp(SESSION, n)) for n in range(1, 6)]
        payloads = map(encode_command, [Register(), *sets])
    else:
        calls = [call(kind, "transfer", 10, sequence=n) for n in range(1, 6)]
        payloads = [
            encode_entry(data, n, 1e9) for n, data in enumerate([encode(Register()), *calls])
        ]
    name = kind.__name__ if kind else ""
    members = Configuration.of({"n1": "n1:1"}, level=levels.NEWEST, machine=name)
    return [Entry(1, index, payload) for index, payload in enumerate([members, *payloads], 1)]


async def start(kind, rows, log):
    """Open a state machine on *rows*, apply the rest of *log*, and flush."""
    if kind is None:
        machine = await KvStateMachine.open(rows, rows.last_applied)
    else:
        machine = await ClassMachine.open(rows, rows.last_applied, kind=kind)
    await machine.apply(log[rows.last_applied :])
    await machine.flush()
    return machine


@contextmanager
def exit_at_line(number, places):
    """Raise SystemExit once *number* lines have run, and append that place to *places*."""
    lines = count()

    def trace(frame, event, _argument):
        if event == "line" and next(lines) == number:
            places.append(f"{frame.f_code.co_filename}:{frame.f_lineno}")
            raise SystemExit
        code = frame.f_code
        return trace if code.co_filename.startswith(TRACED) or code.co_name == "transfer" else None

    previous = sys.gettrace()
    with suppress(SystemExit):
        try:
            sys.settrace(trace)
            yield
        finally:
            sys.settrace(previous)


@pytest.mark.anyio
@pytest.mark.parametrize("applies_more", [False, pytest.param(True, marks=pytest.mark.full)])
@pytest.mark.parametrize("operation", ["apply", "flush", "freeze", "restore"])
@pytest.mark.parametrize(
    "kind", [Bank, *(pytest.param(kind, marks=pytest.mark.long) for kind in (TableBank, None))]
)
async def test_an_exit_at_any_line_leaves_the_state_of_the_log(kind, operation, applies_more):
    log, expected, copied, places = build_log(kind), MemoryRows(), MemoryRows(), []
    await start(kind, expected, log)
    await start(kind, copied, log[:6])

    for number in count():
        rows = MemoryRows()
        rows.staged = Copied(copied.rows, copied.session_rows)
        machine = await start(kind, rows, log[:3])
        await machine.apply(log[3:4])

        with exit_at_line(number, places):
            match operation:
                case "apply":
                    await machine.apply(log[4:6])
                case "flush":
                    await machine.flush()
                case "freeze":
                    machine.freeze(memory=True)
                case "restore":
                    await machine.restore(Snapshot(6, 1, log[0].payload))
        if applies_more:  # Other tasks may run before they are cancelled.
            with suppress(RuntimeError):
                await machine.apply(log[machine.last_applied :])
        with suppress(StateNotSaved, RuntimeError):
            await machine.flush()

        saved_index = rows.last_applied
        await start(kind, rows, log)
        assert (rows.rows, rows.session_rows) == (expected.rows, expected.session_rows), places[-1]
        if len(places) == number:
            break

    assert len(places) > 10
    assert saved_index == machine.last_applied, "a machine that was not interrupted still saves"
