"""A batch takes effect as a whole or not at all, and every node has what its callers saw."""

import copy
import random
import signal
import sys
from collections import deque
from dataclasses import dataclass
from types import SimpleNamespace

import anyio
import msgspec
import pytest

from huffleraft import At, Table, command, query
from huffleraft.errors import MachineMismatch
from huffleraft.node.classes.leader import runner
from huffleraft.node.classes.messages import Returned, decode_result
from huffleraft.node.machine import sessions
from huffleraft.node.machine.commands import Register
from huffleraft.node.machine.format import encode
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.node.classes.replica import Replica, call, for_many_seeds

pytestmark = pytest.mark.anyio


def value_of(result):
    return msgspec.msgpack.decode(result.value) if isinstance(result, Returned) else result.error


class Drawing:
    """Each call stores a random number in `drawn`, and in `rows` if the class has that."""

    @command
    def draw(self, key: str, how: str, at: At = At.FILLED_IN) -> tuple[int, int]:
        number = random.getrandbits(40)
        for place in self.places():
            place.setdefault(key, []).append(number)
        if how == "raise":
            raise ValueError(number)
        if how == "spoil":
            self.places()[0][key].append(object())
        return number, at.index

    @query
    def read(self) -> list[dict[str, list[int]]]:
        return [dict(place) for place in self.places()]


class InAttributes(Drawing):
    drawn: dict[str, list[int]] = {}  # noqa: RUF012

    def places(self):
        return [self.drawn]


class InTables(Drawing):
    rows: Table[list[int]]

    def places(self):
        return [self.rows]


class InBoth(InAttributes, InTables):
    def places(self):
        return [self.drawn, self.rows]


@pytest.mark.parametrize("kind", [InAttributes, InTables, InBoth])
@pytest.mark.parametrize("count", [4, pytest.param(100, marks=pytest.mark.full)])
def test_the_state_is_what_the_committed_results_say(kind, count, request):
    async def check(dice):
        nodes = [await Replica.open(kind, on_leader=True) for _ in range(2)]
        expected, indexes = {}, []
        for _ in range(12):
            calls = [
                (dice.choice("abc"), dice.choice(["keep"] * 4 + ["raise", "spoil"]))
                for _ in range(dice.randint(1, 5))
            ]
            batch = dice.choice(nodes).run_batch(
                [call(kind, "draw", *one) for one in calls], dice.choice([30, 1000])
            )
            # A leader may fall after any entry, and a node may stop between any two.
            committed = batch.entries[: dice.choice([None, None, dice.randrange(9)])]
            for node in nodes:
                pause = dice.randint(0, len(committed))
                await node.append(committed[:pause])
                if dice.random() < 0.3:
                    await dice.choice([node.restart, node.start])()
                await node.append(committed[pause:])
            results = map(decode_result, batch.results if committed == batch.entries else ())
            for (key, how), result in zip(calls, results, strict=False):
                assert isinstance(result, Returned) == (how == "keep")
                indexes.append(result.index)
                if how == "keep":
                    expected.setdefault(key, []).append(value_of(result)[0])
                elif how == "raise" and kind is InAttributes:
                    expected.setdefault(key, []).append(int(result.message))
            for node in nodes:
                assert all(one == expected for one in value_of(await node.call("read")))
        assert indexes == sorted(set(indexes))
        assert await nodes[0].machine.digest() == await nodes[1].machine.digest()

    for_many_seeds(check, count, request.node.nodeid)


async def test_a_retry_in_the_same_batch_runs_once():
    node = await Replica.open(InAttributes, on_leader=True)
    first, again = await node.lead([call(InAttributes, "draw", "a", "keep", sequence=1)] * 2)
    assert (again.value, again.replayed) == (first.value, True)
    assert node.state["drawn"] == {"a": [value_of(first)[0]]}


async def test_one_batch_evicts_as_many_sessions_as_it_registers(monkeypatch):
    monkeypatch.setattr(sessions, "SESSIONS_MAX", 3)
    node = await Replica.open(InAttributes, on_leader=True)
    registered = await node.lead([encode(Register())] * 5)
    await node.restart()
    assert list(node.machine._sessions) == [one.session for one in registered[-3:]]


async def test_a_batch_starts_no_call_after_its_time(monkeypatch):
    node = await Replica.open(InAttributes, on_leader=True)
    await node.call("draw", "a", "keep")
    clock = SimpleNamespace(perf_counter=iter([n / 100 for n in range(99)]).__next__)
    monkeypatch.setattr(runner, "time", clock)  # A call reads it twice.
    assert len(node.run_batch([call(InAttributes, "draw", "a", "keep")] * 20).results) == 3


class Moving:
    old: dict[str, bytes] = {}  # noqa: RUF012
    new: Table[bytes]

    @command
    def add(self, count: int, size: int) -> None:
        self.old |= {f"key-{len(self.old) + n}": random.randbytes(size) for n in range(count)}

    @command
    def move(self, most: int = 10**9, fails_at: str = "") -> int:
        for key in list(self.old)[:most]:
            if key == fails_at:
                raise OSError(5, "halfway")
            self.new[key] = self.old.pop(key)
        return len(self.old)

    @query
    def count(self) -> tuple[int, int]:
        return len(self.old), len(self.new)


async def test_a_move_that_fails_halfway_changes_nothing_and_spares_its_neighbors():
    node = await Replica.open(Moving, on_leader=True)
    calls = [("add", 10, 1), ("move", 10, "key-5"), ("move", 2)]
    results = await node.lead([call(Moving, *one) for one in calls])
    assert list(map(value_of, results)) == [None, "OSError", 8]
    assert value_of(await node.call("count")) == [8, 2]


async def test_a_move_above_the_limit_fails_and_works_in_steps(monkeypatch):
    monkeypatch.setattr(runner, "CHANGE_BYTES_MAX", 50_000)
    node = await Replica.open(Moving, on_leader=True)
    assert value_of(await node.call("add", 60, 1_000)) == "ChangeTooLarge"
    await node.lead([call(Moving, "add", 30, 1_000)] * 3)
    refused = await node.call("move")
    assert (refused.error, "spread the work" in refused.message) == ("ChangeTooLarge", True)
    assert value_of(await node.call("count")) == [90, 0]
    while value_of(await node.call("move", 40)):
        pass
    assert value_of(await node.call("count")) == [0, 90]


async def test_a_class_gains_a_table_and_then_drops_its_emptied_attribute():
    def version(members):
        return module_of(f"class Shop:\n    {members}\n    @command\n    def idle(self): ...").Shop

    first = "old: dict[str, int] = {'a': 1}"
    move = "@command\n    def move(self): self.new.update(self.old); self.old.clear()"
    read = "@query\n    def read(self): return dict(self.new)"
    node = await Replica.open(version(first), on_leader=True)
    await node.call("idle")
    await node.restart(version(f"{first}; new: Table[int]\n    {move}"))
    await node.call("move")
    await node.restart(version(f"new: Table[int]; __removed__ = {{'old'}}\n    {read}"))
    await node.call("idle")
    assert (node.machine.mismatch, value_of(await node.call("read"))) == (None, {"a": 1})


class Lottery:
    tickets: Table[int]

    @command
    def draw(self) -> int:
        return self.tickets.get(str(random.random()), 0) + len([*self.tickets.keys_from(_any())])

    @query
    def peek(self) -> int:
        return self.draw()


def _any():
    return str(random.random())


@pytest.mark.parametrize("method", ["draw", "peek"])
async def test_a_method_may_read_rows_by_chance(method):
    node = await Replica.open(Lottery, on_leader=True)
    assert value_of(await node.call(method)) == 0


async def test_a_call_that_waits_too_long_for_the_disk_leaves_nothing_behind(monkeypatch):
    node = await Replica.open(InBoth, on_leader=True)
    await node.call("draw", "a", "keep")
    before = copy.deepcopy(node.state["drawn"])

    def stall(keys, seconds):
        raise TimeoutError

    with monkeypatch.context() as patch:
        patch.setattr(node.rows, "fetch_now", stall)
        with pytest.raises(TimeoutError):
            node.run_batch([call(InBoth, "draw", "cold", "keep")])
        batch = node.run_batch([call(InBoth, "draw", key, "keep") for key in ("a", "cold")])
    await node.append(batch.entries)
    (result,) = map(decode_result, batch.results)
    assert node.state["drawn"] == {"a": [*before["a"], value_of(result)[0]]}


@dataclass
class Job:
    at: At


class Base:
    @command
    def submit(self, at: At = At.FILLED_IN) -> int:
        return at.index


class Nested(Base):
    recent: deque[Job] = deque(maxlen=2)  # noqa: RUF012

    @command
    def submit(self) -> tuple[int, ...]:
        return super().submit(), self._note(), self._note(At(7)), self._plain()

    def _note(self, at: At = At.FILLED_IN) -> int:
        self.recent.append(Job(at))
        return at.index

    @staticmethod
    def _plain(*, at: At = At.FILLED_IN) -> int:
        return at.index


@pytest.mark.parametrize("level, on_leader", [(8, False), (9, False), (9, True)])
async def test_a_method_that_another_calls_gets_its_at_from_version_9_on(level, on_leader):
    node = await Replica.open(Nested, level, on_leader)
    result = await node.call("submit")
    index = result.index if level >= 9 else 0
    assert value_of(result) == [index, index, 7, index]
    assert [job.at.index for job in node.state["recent"]] == [index, 7]
    assert Base().submit() == 0


async def test_a_class_can_change_between_the_two_ways():
    node = await Replica.open(InAttributes, on_leader=True)
    drawn = []
    for node.on_leader in (True, False, True):
        await node.restart()
        drawn.append(value_of(await node.call("draw", "a", "keep"))[0])
        assert value_of(await node.call("read")) == [{"a": drawn}]
    assert node.machine.obsolete_through == len(node._log) - 1


async def test_tables_beside_attributes_never_run_on_every_node():
    node = await Replica.open(InBoth)
    with pytest.raises(MachineMismatch, match="cannot run on every node"):
        await node.call("draw", "a", "keep")


class Registry:
    def __init_subclass__(cls, name):
        pass


class Parser(Registry, name="parser"):
    @command
    def parse(self) -> None:
        sys.exit(2)

    @command
    def interrupted(self) -> None:
        signal.raise_signal(signal.SIGUSR1)

    @query
    def ask(self) -> None:
        self.parse()


def test_only_a_signal_handlers_exit_stops_the_node():
    async def check():
        node = await Replica.open(Parser, on_leader=True)
        assert [value_of(await node.call(it)) for it in ("parse", "ask")] == ["SystemExit"] * 2
        with pytest.raises(SystemExit):
            await node.call("interrupted")

    earlier = signal.signal(signal.SIGUSR1, lambda *_: sys.exit(1))
    try:
        anyio.run(check)
    finally:
        signal.signal(signal.SIGUSR1, earlier)
