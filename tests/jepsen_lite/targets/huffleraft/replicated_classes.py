"""Correct classes that a mere replay of their calls would accuse, and at the end two wrong ones."""

import itertools
import os
import pickle
import random
import time
from ast import literal_eval
from collections import defaultdict, deque
from typing import Any

from pydantic import BaseModel, Field

from huffleraft import At, Table, command, query
from tests.huffleraft.node.classes.classes import Forgetful

_NUMBERS = itertools.count()


class Order(BaseModel):
    item: str
    amount: int = Field(1, ge=0, le=9)
    made: float = Field(default_factory=time.time, ge=0, le=1e10)


class Chancy:
    """Uses all that a class may use on the leader."""

    names: set[str]
    recent: deque[Order]
    options: dict[str, Any]

    def __init__(self):
        self.names, self.recent, self.options = set(), deque(maxlen=3), {}
        self.luck = random.random()

    @command
    def draw(self, name: str) -> tuple[float, float, int, int, str]:
        self.luck = random.random()
        self.names |= {name, "x", "y"}
        return self.luck, time.time(), next(_NUMBERS), self.index(), self.names.pop()

    @command
    def order(self, order: Order, options: dict[str, Any], times: deque[int]) -> deque[Order]:
        self.recent.append(order)
        self.options = options
        if random.random() < 0.3:
            raise random.choice([OSError, SystemExit])(len(times), "by chance")
        return self.recent

    @command
    def overflow(self) -> None:
        self.luck = 1 << 70

    @query
    def index(self, at: At = At.FILLED_IN) -> int:
        return at.index

    @query
    def take(self) -> tuple[list[str], float]:
        self.recent.clear()
        return list(self.names), time.time()


class ChancyWithTables(Chancy):
    draws: Table[list[float]]

    @command
    def note(self, name: str) -> list[float]:
        self.draws.setdefault(name, []).append(random.random())
        del self.draws[name][:-3]
        self.luck = random.random()
        if self.luck < 0.3:
            raise ValueError(name)
        return self.draws[name]


class OnlyTables:
    draws: Table[list[int]]

    @command
    def note(self, name: str, amount: int) -> list[int]:
        self.draws.setdefault(name, []).append(amount)
        del self.draws[name][:-3]
        if amount < 0:
            raise ValueError(amount)
        return self.draws[name]

    @query
    def any_row(self) -> list[int] | None:
        return self.draws.get(random.choice("abc"))


class OnlyTablesEverywhere(OnlyTables):
    __runs_on__ = "every-node"


class Pickled:
    """Saves one state in many forms."""

    def __init__(self):
        self.names = set()

    @command
    def add(self, name: str) -> str:
        self.names |= {name, str(random.randrange(9))}
        return self.names.pop()

    def save(self):
        return pickle.dumps((self.names, random.random()))

    def load(self, saved):
        self.names, _ = pickle.loads(saved)


class Counts:
    """Has deterministic commands, and queries that are not."""

    counts: dict[str, int]

    def __init__(self):
        self.counts = defaultdict(int)

    @command
    def add(self, name: str, amount: int) -> int:
        self.counts[name] += amount
        if amount < 0:
            raise ValueError(amount)
        return self.counts[name]

    @query
    def read(self, name: str) -> int:
        return self.counts[name]

    @query
    def today(self) -> tuple[int, int, bool]:
        return int(time.time() // 86_400), os.getpid(), random.random() < 0.01


class Everywhere(Counts):
    __runs_on__ = "every-node"


class InheritingEverywhere(Everywhere):
    calls = 0

    @command
    def count(self) -> None:
        self.calls += 1


class CachingEverywhere(InheritingEverywhere):
    """Does not save an attribute, on which no answer depends."""

    def save(self):
        return repr(sorted(self.counts.items())).encode()

    def load(self, saved):
        self.counts.update(literal_eval(saved.decode()))


class SaltedEverywhere(Everywhere):
    def __init__(self):
        super().__init__()
        self.salt = random.random()

    @command
    def salted(self) -> float:
        return self.salt


class ChancyEverywhere(Everywhere):
    @command
    def add(self, name: str, amount: int) -> None:
        self.counts[name] = amount + random.getrandbits(60)


class ForgetfulEverywhere(Forgetful):
    __runs_on__ = "every-node"
