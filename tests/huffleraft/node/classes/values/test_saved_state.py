"""Examples of state that a restart has to keep, and of mistakes that `check_machine` finds."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import time
from collections import Counter, defaultdict
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar

import msgspec
import pytest

from huffleraft import At, command, query
from huffleraft.errors import ConfigurationInvalid, StateNotSaved
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.node.classes.replica import Replica

pytestmark = pytest.mark.anyio


@dataclass
class Node:
    children: list[Node]

    def __post_init__(self) -> None:
        self.width = len(self.children)
        for child in self.children:
            child.parent = self

    @cached_property
    def leaves(self) -> int:
        return sum(one.leaves for one in self.children) or 1


class Tree:
    root: Node | None = None

    @command
    def plant(self) -> int:
        self.root = Node([Node([]), Node([])])
        return self.root.leaves

    @command
    def graft(self, cyclic: bool) -> None:
        self.root.children += [self.root if cyclic else Node([])] * 2


@pytest.mark.parametrize("cyclic, why", [(False, r"Node\.\w+ is not a field"), (True, "Recursion")])
async def test_a_record_is_saved_as_long_as_its_fields_determine_it(cyclic: bool, why: str) -> None:
    replica = await Replica.open(Tree)
    await replica.call("plant")
    await replica.machine.flush()
    await replica.start()
    assert replica.state["root"].children[0].parent is replica.state["root"]
    await replica.call("graft", cyclic)
    with pytest.raises(StateNotSaved, match=f"{why}.*in the attribute root"):
        await replica.machine.flush()
    await replica.start()
    assert len(replica.state["root"].children) == 4


class Poll:
    votes: Counter[str]
    hits: dict[str, int]
    total: float = 0
    last: At | None = None

    def __init__(self) -> None:
        self.votes, self.hits = Counter(), defaultdict(lambda: 10)

    @command
    def vote(self, name: str, at: At = At.FILLED_IN) -> None:
        self.votes[name] += 1
        self.hits[name] += 1
        self.last = at


async def test_level_4_keeps_its_format_and_gets_subclasses_of_dict_back() -> None:
    replica = await Replica.open(Poll, level=4)
    for name in "ab":
        await replica.call("vote", name)
        await replica.restart()
    assert replica.rows.last_applied == 4
    assert msgspec.msgpack.decode(replica.rows.rows["state/" + "0" * 16].value[8:]) == {
        "votes": {"a": 1, "b": 1},
        "hits": {"a": 11, "b": 11},
        "total": 0,
        "last": {"index": 4, "time": 4.0},
    }
    assert replica.state["votes"].total() == 2


async def test_state_outside_the_attributes_is_refused() -> None:
    class Slots:
        __slots__ = ("hidden",)

    for base, why in ((Slots, "has slots"), (dict, "is a collection")):
        with pytest.raises(ConfigurationInvalid, match=why):
            await Replica.open(type("Poll", (Poll, base), {}))


PROGRAM = """
import sys
from dataclasses import dataclass
from huffleraft import RaftMachine, command, query

@dataclass
class Item:
    tags: set[str]
    größe: int = 0

class Shelf:
    items: list[Item] = []

    @command
    def fill(self) -> None:
        self.items.append(Item(set("abcdefgh"), 5))
        self.undeclared = {"tags": set("abcdefgh")}

    @query
    def sizes(self) -> list[int]:
        return [one.größe for one in self.items]

with RaftMachine.open(Shelf, sys.argv[1], listen=None) as node:
    if not node.call(Shelf.sizes):
        node.call(Shelf.fill)
    print(node.call(Shelf.sizes), node.status(hash=True)["hash"])
"""


@pytest.mark.long
def test_another_process_loads_the_same_state_and_computes_the_same_hash(tmp_path: Path) -> None:
    """Sets have another order there, and msgspec has not seen the field with an umlaut yet."""
    printed = {
        subprocess.run(
            [sys.executable, "-c", PROGRAM, tmp_path],
            env=os.environ | {"PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in "12"
    }
    assert len(printed) == 1
    assert printed.pop().startswith("[5] ")


class Sorts:
    __runs_on__ = "every-node"
    items: list[int] = [2, 1]  # noqa: RUF012

    @command
    def idle(self) -> None: ...

    @query
    def least(self) -> int:
        self.items.sort()
        return self.items[0]


class Halves:
    total: int = 0

    @command
    def add(self, amount: int) -> None:
        self.total += amount / 2


class ReadsTheClock:
    __runs_on__ = "every-node"

    @command
    def now(self) -> int:
        return time.monotonic_ns()


class CountsInItsClass:
    __runs_on__ = "every-node"
    seen: ClassVar[list[Any]] = []

    @command
    def add(self, item: Any) -> int:
        self.seen.append(item)
        return len(self.seen)


class CannotLoad(Halves):
    def save(self) -> bytes:
        return str(self.total).encode()

    def load(self, saved: bytes) -> None:
        self.total = int(saved)


class LoadsTooLittle(CannotLoad):
    def load(self, saved: bytes) -> None: ...

    @query
    def read(self) -> float:
        return self.total


class ReturnsAnotherType:
    @command
    def add(self) -> int:
        return None


@pytest.mark.parametrize(
    "kind, why",
    [
        (Sorts, "a query must not change the state: least changed attribute items"),
        (Halves, "the class must be able to save every state.*attribute total"),
        (ReadsTheClock, "now must give the same result"),
        (CountsInItsClass, "add must give the same result"),
        (CannotLoad, "the class must be able to save every state.*load method raises ValueError"),
        (LoadsTooLittle, "read must give the same result after a restart"),
        (ReturnsAnotherType, "callers must be able to decode every result"),
    ],
)
@pytest.mark.long
def test_check_machine_finds_what_a_node_cannot_notice(kind: type, why: str) -> None:
    with pytest.raises(NotConforming, match=why):
        check_machine(kind)


@pytest.mark.long
def test_check_machine_accepts_subclasses_of_dict() -> None:
    check_machine(Poll, examples=5)


PICKLED_BY_0_3_0 = (
    b"(lp0\nccopy_reg\n_reconstructor\np1\n(chuffleraft.machine.methods\nAt\np2\nc__builtin__\n"
    b"object\np3\nNtp4\nRp5\n(lp6\nI7\naF1.5\naF1000000000.0\naba."
)


def test_a_class_that_pickles_its_state_exchanges_it_with_earlier_releases() -> None:
    """`At` is the only class of ours that a command receives, and a pickle names its module."""
    state = [At(7, 1.5, 1e9)]

    assert pickle.loads(PICKLED_BY_0_3_0) == state
    assert pickle.dumps(state, protocol=0) == PICKLED_BY_0_3_0
