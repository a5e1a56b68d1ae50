"""A class as a state machine: what its methods do, how its state is kept, what it may not be."""

from __future__ import annotations

import random
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import ClassVar

import anyio
import pytest

from huffleraft import MemoryDisk, NodeSettings, RaftMachine, RaftStore, command, query
from huffleraft.core import Configuration, Entry
from huffleraft.errors import (
    BadRequest,
    ConfigurationInvalid,
    MachineMismatch,
    MethodRaised,
    OutcomeUnknown,
    StateNotSaved,
    StorageFailed,
)
from huffleraft.node.classes.leader.stored import PIECE_BYTES
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import TIME, Call
from huffleraft.node.classes.methods import methods_of
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.format import encode
from huffleraft.node.store.memory import open_memory
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.node.classes.classes import Counter, Notes
from tests.huffleraft.node.store.strategies import FOUNDING

pytestmark = pytest.mark.anyio


class Total:
    """Some arguments are drawn too large to be sent, and some sums too large to be kept."""

    total: int = 0

    @command
    def add(self, amount: int) -> int:
        self.total += amount
        return self.total


@pytest.mark.long
@pytest.mark.parametrize("kind", [Counter, Notes, Total])
def test_equal_commands_make_equal_states_also_after_a_restart(kind: type) -> None:
    check_machine(kind)


def entry(index: int, method: str, *arguments: object) -> Entry:
    packed = methods_of(Notes)[method].pack(arguments)
    return Entry(1, index, encode(Call(method, packed)) + TIME.pack(0))


class Drawn:
    """Its state depends on the node."""

    __runs_on__ = "every-node"

    def __init__(self) -> None:
        self.number = 0.0

    @command
    def draw(self) -> None:
        self.number = random.random()


class Forgetful(Notes):
    """Saves less than it knows."""

    def save(self) -> bytes:
        return self._text[:1].encode()


class Asked(Notes):
    """A query changes it, on the one node that runs it."""

    __runs_on__ = "every-node"

    def __init__(self) -> None:
        super().__init__()
        self._asked: list[str] = []

    def save(self) -> bytes:
        return super().save() + "".join(self._asked).encode()

    @query
    def read(self) -> str:
        self._asked.append("?")
        return ""


@pytest.mark.long
@pytest.mark.parametrize("kind", [Drawn, Forgetful, Asked])
def test_the_kit_finds_a_class_that_nodes_could_not_agree_on(kind: type) -> None:
    with pytest.raises(NotConforming):
        check_machine(kind)


async def test_what_a_method_raises_is_its_result_and_stops_no_node() -> None:
    disk = MemoryDisk()
    for total in (5, 1, 6, 2):  # what it had changed until then stays, and is applied again
        async with RaftMachine.open(Counter, disk) as counter:
            amount = 5 if total in {5, 6} else -4
            if amount > 0:
                assert await counter.call(Counter.add, amount) == total
            else:
                with pytest.raises(MethodRaised, match="add ran and raised ValueError"):
                    await counter.call(Counter.add, amount)
            assert await counter.call(Counter.read) == total


class Guarded:
    """Raises errors that the system has, too."""

    @command
    def change(self) -> None:
        raise PermissionError("not yours")

    @query
    def read(self) -> bytes:
        return Path("/nowhere/at all").read_bytes()


async def test_errors_of_the_system_that_a_class_raises_itself_or_in_a_query_are_results() -> None:
    async with RaftMachine.open(Guarded, MemoryDisk()) as machine:
        for method, error in ((Guarded.change, "PermissionError"), (Guarded.read, "FileNotFound")):
            for _ in range(2):
                with pytest.raises(MethodRaised, match=error):
                    await machine.call(method)


class Broken:
    """Raises what says that the node is broken."""

    __runs_on__ = "every-node"

    @command
    def fill(self) -> None:
        raise MemoryError

    @command
    def fetch(self) -> None:
        Path("/nowhere/at all").read_bytes()


@pytest.mark.parametrize(
    "method, error", [(Broken.fill, "MemoryError"), (Broken.fetch, "FileNotFoundError")]
)
async def test_a_node_that_fails_a_command_ends_instead_of_going_on_with_another_state(
    method: Callable[[Broken], None], error: str
) -> None:
    async def run() -> None:
        async with RaftMachine.open(Broken, MemoryDisk()) as machine:
            with suppress(OutcomeUnknown):
                await machine.call(method)
            await anyio.sleep_forever()

    with pytest.raises(StorageFailed, match=error):
        await run()


class Power:
    """Soon a number that is too large to be saved."""

    __runs_on__ = "every-node"

    number: int = 2

    @command
    def square(self) -> None:
        self.number *= self.number

    @command
    def begin_again(self) -> None:
        self.number = 2

    @query
    def digits(self) -> int:
        return len(str(self.number))


async def test_a_state_that_cannot_be_saved_stops_no_node_and_is_lost_by_none(
    caplog: pytest.LogCaptureFixture,
) -> None:
    disk, settings = MemoryDisk(), NodeSettings(flush_interval=0.01, snapshot_entries=4)
    for digits in (78, 309):
        async with RaftMachine.open(Power, disk, settings=settings) as power:
            for _ in range(8 if digits == 78 else 2):
                await power.call(Power.square)
            with pytest.raises(StateNotSaved, match="the state of Power cannot be saved: Overflow"):
                await power.status(hash=True)
            assert await power.call(Power.digits) == digits
        assert caplog.text.count("nodes keep running, and their logs grow until it can") >= 1
        caplog.clear()
    async with RaftMachine.open(Power, disk, settings=settings) as power:
        await power.call(Power.begin_again)
        await power.status(hash=True)
    assert disk.last_applied >= 12


async def test_time_goes_on_from_where_it_was_and_never_back() -> None:
    disk, moments = MemoryDisk(), []
    for _ in range(3):
        async with RaftMachine.open(Counter, disk) as counter:
            moments += [await counter.call(Counter.when) for _ in range(3)]
    assert moments == sorted(moments)
    assert len({index for index, _ in moments}) == 9
    assert 0 < moments[-1][1] < 60


async def test_only_the_pieces_that_have_changed_are_written_again() -> None:
    store, _ = await open_memory(found=FOUNDING)
    notes = await ClassMachine.open(store, 0, kind=Notes)
    await notes.apply([entry(1, "write", "a" * 3 * PIECE_BYTES)])
    await notes.flush()
    before = dict(store._disk.rows)

    await notes.apply([entry(2, "write", "b")])
    await notes.flush()
    after = store._disk.rows
    assert [key for key in sorted(after) if before.get(key) is not after[key]] == [max(after)]
    again = await ClassMachine.open(store, 2, kind=Notes)
    assert await again.digest() == await notes.digest()
    assert again.recall(encode(Call("read", b"\x90"))) == notes.recall(
        encode(Call("read", b"\x90"))
    )


async def test_a_command_that_is_sent_again_runs_once() -> None:
    async with RaftMachine.open(Counter, MemoryDisk()) as counter:
        stamp = SessionStamp(await counter.register_session(), 1)
        for _ in range(2):
            assert await counter.call_once(stamp, Counter.add, 5) == 5
        assert await counter.call(Counter.read) == 5


async def test_wrong_calls_are_refused_before_anything_is_written() -> None:
    async with RaftMachine.open(Counter, MemoryDisk()) as counter:
        before = counter.server.log.last_index
        with pytest.raises(BadRequest, match="add was called with invalid arguments"):
            await counter.call(Counter.add, "five")  # type: ignore[arg-type]
        with pytest.raises(BadRequest, match="add was called with invalid arguments"):
            await counter.call(Counter.add, 1 << 64)
        api = counter.local_api.calling(forward=None)
        for body in (b"[18446744073709551616]", b'{"amount": -9223372036854775809}', b"[1", b"[]"):
            with pytest.raises(BadRequest, match="add was called with invalid arguments"):
                await api.call_json("add", body)
        with pytest.raises(TypeError):
            await counter.call(Counter.add)  # type: ignore[call-arg]
        with pytest.raises(BadRequest, match="its methods are add, names, read, when"):
            await counter.call(Notes.write, "a")  # type: ignore[arg-type]
        with pytest.raises(BadRequest, match="has no keys"):
            await counter.local_api.get("a")
        assert counter.server.log.last_index == before


async def test_a_directory_and_a_cluster_keep_their_machine() -> None:
    disk = MemoryDisk()
    async with RaftMachine.open(Counter, disk):
        pass
    with pytest.raises(MachineMismatch, match="the cluster replicates Counter"):
        async with RaftMachine.open(Notes, disk):
            pass
    with pytest.raises(MachineMismatch, match="started with the key-value store"):
        async with RaftStore.open(disk):
            pass

    store, _ = await open_memory(found=FOUNDING)  # of a node that joined with the wrong class
    notes = await ClassMachine.open(store, 0, kind=Notes)
    founded = Configuration.of({"n1": "n1:1"}, machine="Counter")
    with pytest.raises(MachineMismatch):
        await notes.apply([Entry(1, 1, founded)])


def with_reset() -> type:
    class Counter:
        total: int = 0

        @command
        def add(self, amount: int) -> None:
            self.total += amount

        @command
        def reset(self) -> None:
            self.total = 0

    return Counter


async def test_a_node_whose_class_lacks_a_command_of_the_log_ends_before_it_parts() -> None:
    disk, newer = MemoryDisk(), with_reset()
    async with RaftMachine.open(newer, disk) as counter:
        await counter.call(newer.add, 5)  # type: ignore[attr-defined]
    lacking = Entry(1, disk.last_applied + 1, encode(Call("reset", b"\x90")) + TIME.pack(0))
    misfit = Entry(1, disk.last_applied + 1, encode(Call("add", b"\x91\xa1x")) + TIME.pack(0))
    for entry_, name in ((lacking, "reset"), (misfit, "add")):
        store, recovered = await open_memory(disk)
        older = await ClassMachine.open(store, recovered.last_applied, kind=Counter)
        with pytest.raises(MachineMismatch, match=f"replicates Counter with '{name}'"):
            await older.apply([entry_])
        await store.close()


async def test_what_cannot_be_replicated_is_refused_at_the_start() -> None:
    class Empty:
        pass

    class Greedy:
        @command
        def take(self, *all_of_them: int) -> None: ...

    class Slotted:
        __slots__ = ()

        @command
        def do(self) -> None: ...

    class Vague:
        def __init__(self) -> None:
            self.users = {}

        @command
        def do(self) -> None: ...

    class Locked(Vague):
        users: dict[str, int]

        def __init__(self) -> None:
            super().__init__()
            self.lock = Lock()

    class Shared:
        users = dict[str, int]()  # noqa: RUF012

        @command
        def do(self) -> None: ...

    class Late:
        @command
        async def do(self) -> None: ...

    class Made:
        def __init__(self, size: int) -> None: ...

        @command
        def do(self) -> None: ...

    for kind, why in (
        (Locked, "Locked.lock cannot be saved: .*ClassVar"),
        (Empty, "no method marked as a command"),
        (Greedy, "give each parameter a name"),
        (Slotted, "give the class save and load"),
        (Shared, "Shared.users needs an annotation"),
        (Late, "is async or a generator"),
        (Made, "cannot create a Made object: .*missing 1 required"),
    ):
        disk = MemoryDisk()
        with pytest.raises(ConfigurationInvalid, match=why):
            async with RaftMachine.open(kind, disk):
                pass
        assert disk.identity is None  # it is free for a better class


async def test_what_a_class_has_for_all_is_the_beginning_of_each_object() -> None:
    class Guests:
        names: list[str] = []  # noqa: RUF012
        MOST: ClassVar = 2

        @command
        def add(self, name: str) -> list[str]:
            self.names.append(name)
            return self.names[-self.MOST :]

    for disk in (MemoryDisk(), MemoryDisk()):
        for name, expected in (("ann", ["ann"]), ("ben", ["ann", "ben"])):
            async with RaftMachine.open(Guests, disk) as guests:
                assert await guests.call(Guests.add, name) == expected
    assert Guests.names == []
