"""Send generated values along every path, with two versions of a class."""

from __future__ import annotations

import inspect
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from copy import deepcopy
from dataclasses import dataclass
from functools import partial
from itertools import product
from random import Random
from typing import Any

import anyio
import pytest

from huffleraft import Client, MemoryDisk, RaftMachine, SyncClient, Table, command, query
from huffleraft.client import OperationFailed
from huffleraft.errors import BadRequest, ConfigurationInvalid, MethodRaised
from huffleraft.node.classes.messages import Returned
from tests.huffleraft.node.classes.generated import TYPES, describe
from tests.huffleraft.node.classes.generated_annotations import ADDED, Annotations
from tests.huffleraft.node.classes.replica import Replica
from tests.huffleraft.node.classes.values.comparison import fields_of, has_arrived

VALUES = 2
NONE = inspect.Parameter.empty
"""The annotation of a place that has none, like an attribute that `__init__` annotates."""

_PRODUCT = "huffleraft.node.classes."
_SHORTCUTS = {
    "values.schema.Schema.fits_exactly": lambda *_, **__: False,
    "values.schema.is_flat": lambda _: False,
    "values.snapshots.Snapshot.is_current": lambda _: False,
    "values.losses.encodes_to": lambda *_: False,
    "parameters.encodes_to": lambda *_: False,
    "parameters.SCALARS": frozenset(),
    "methods.SCALARS": frozenset(),
}


@dataclass
class Case:
    """An annotation in one version of the class, and values for it."""

    name: str
    hint: Any
    values: list[Any]
    records: dict[str, type]
    is_concrete: bool
    must_pass: bool

    @classmethod
    def drawn(cls, seed: float, name: str, *, is_newer: bool) -> Case:
        random = Random(seed)
        generator = Annotations(random, name.upper(), is_newer=is_newer)
        shape, has_hint = generator.shape(random.randint(1, 3)), random.random() < 0.8
        values = [shape.draw() for _ in range(VALUES)]
        facts = (has_hint and it for it in (generator.is_concrete, generator.must_pass))
        return cls(name, shape.hint if has_hint else NONE, values, generator.records, *facts)


def methods_for(case: Case, seen: list[Any]) -> dict[str, Any]:
    """The methods for *case*. Each notes in *seen* what it gets, and each command counts itself."""
    held, rows = f"held_{case.name}", f"rows_{case.name}"

    def take(self: Any, value: Any) -> None:
        self.calls += 1
        seen.append(deepcopy(value))

    def give(self: Any, number: int) -> Any:
        self.calls += 1
        return deepcopy(case.values[number])

    def store(self: Any, place: str, number: int) -> None:
        self.calls += 1
        if place == "row":
            getattr(self, rows)["key"] = deepcopy(case.values[number])
        else:
            setattr(self, held, deepcopy(case.values[number]))

    def stored(self: Any, place: str) -> Any:
        return getattr(self, rows).get("key") if place == "row" else getattr(self, held, None)

    def edit(self: Any, place: str, seed: int) -> None:
        self.calls += 1
        change_in_place(stored(self, place), seed)

    def rewrite(self: Any, place: str) -> None:
        self.calls += 1
        if place == "row":
            getattr(self, rows)["key"] = stored(self, place)

    def show(self: Any, place: str) -> None:
        seen.append(deepcopy(stored(self, place)))

    methods = {one.__name__: (one, command) for one in (take, give, store, edit, rewrite)}
    methods |= {"ask_take": (take, query), "ask_give": (give, query), "show": (show, query)}
    found = {}
    for name, (function, mark) in methods.items():
        method = type(function)(function.__code__, globals(), closure=function.__closure__)
        method.__name__ = f"{name}_{case.name}"
        if function in (take, give) and case.hint is not NONE:
            method.__annotations__ = {"value" if function is take else "return": case.hint}
        found[method.__name__] = mark(method)
    return found


def class_for(cases: list[Case], seen: list[Any], *, has_tables: bool) -> type:
    members = {one.__name__: one for one in TYPES}
    members |= {"calls": 0, "count": query(lambda self: self.calls)}
    members["count"].__name__ = "count"
    hints: dict[str, Any] = {"calls": int}
    for case in cases:
        members |= case.records | methods_for(case, seen)
        if case.hint is not NONE:
            hints[f"held_{case.name}"] = case.hint
        if has_tables:
            hints[f"rows_{case.name}"] = Table if case.hint is NONE else Table[case.hint]

    def begin(self: Any) -> None:
        vars(self).update({f"held_{it.name}": None for it in cases if it.hint is NONE})

    return type("Generated", (), {"__annotations__": hints, "__init__": begin, **members})


def change_in_place(value: Any, seed: int) -> None:
    """Change one collection or record in *value*. With an odd *seed*, change nothing."""
    found, changes = [value], []
    for one in found:
        fields = fields_of(one)
        if isinstance(one, dict | list | deque | set) and one:
            changes.append(one.clear)
        if isinstance(one, list | deque):
            changes.append(one.reverse)
        if fields and not isinstance(one, tuple):
            for name, new in (("cents", 7), ("cents", True), ("_note", "edited")):
                changes += [partial(setattr, one, name, new)] if name in fields else []
        if isinstance(parts := fields or one, dict):
            found += parts.values()
        elif isinstance(one, list | tuple | deque):
            found += one
    if changes and seed % 2 == 0:
        Random(seed).choice(changes)()


def without_defaults(description: Any) -> Any:
    """What `describe` says, without the added field where that has its default."""
    text = repr(description)
    return text.replace(f", ({ADDED!r}, '0')", "").replace("'1250', '0']", "'1250']")


class Run:
    """One run through all paths. Two runs with equal arguments must have equal `outcomes`."""

    def __init__(self, seed: float, shapes: int, fail: Callable[[str, Any], None]) -> None:
        self.random, self.fail = Random(seed), fail
        seeds = {f"c{number}": self.random.random() for number in range(shapes)}
        self.versions = [
            [Case.drawn(seed, name, is_newer=is_newer) for name, seed in seeds.items()]
            for is_newer in (False, True)
        ]
        self.has_tables = self.random.random() < 0.6
        self.places = ["attribute", "row"] if self.has_tables else ["attribute"]
        self.seen: list[Any] = []
        self.outcomes: list[tuple[str, bool]] = []

    def note(self, path: str, case: Case, value: Any, *, passed: bool, is_right: bool) -> None:
        self.outcomes.append((f"{path} {case.name}", passed))
        if not is_right:
            self.fail(
                f"{path}: {'changed' if passed else 'refused'}", (case.hint, value, self.seen)
            )

    def kind(self, cases: list[Case]) -> type:
        return class_for(cases, self.seen, has_tables=self.has_tables)

    async def go(self) -> None:
        usable = [pair for pair in zip(*self.versions, strict=True) if await self.starts(pair[1])]
        for old, new in usable:
            await self.store_and_switch(old, new)
            await self.store_and_switch(new, old)
        self.versions = [[pair[number] for pair in usable] for number in (0, 1)]
        self.kinds = list(map(self.kind, self.versions))
        self.leading, following = self.random.randrange(2), self.random.randrange(2)
        async with callers_of(self.kinds[self.leading], self.kinds[following]) as self.callers:
            for caller in self.callers:
                own = {"leader": self.leading, "follower": following}
                version = own.get(caller, self.random.choice([self.leading, 0, 1]))
                for position, number in product(range(len(usable)), range(VALUES)):
                    await self.send(caller, version, position, number)

    async def starts(self, case: Case) -> bool:
        try:
            replica = await Replica.open(self.kind([case]), on_leader=True)
            replica.machine.definition.require_decodable()
        except ConfigurationInvalid as error:
            self.note("start", case, error, passed=False, is_right=not case.must_pass)
            return False
        return True

    # Attributes and rows.

    async def store_and_switch(self, case: Case, other: Case) -> None:
        """Store and edit values. Then let the *other* version rewrite them, and look again."""
        kind, other_kind = self.kind([case]), self.kind([other])
        replica = await Replica.open(kind, on_leader=True)

        async def look(place: str) -> Any:
            self.seen.clear()
            result = await replica.call(f"show_{case.name}", place)
            return describe(self.seen[0]) if isinstance(result, Returned) else result

        async def attempt(name: str, place: str, number: int, expected: Any) -> bool:
            before = await look(place), replica.state.get("calls")
            passed = isinstance(await replica.call(f"{name}_{case.name}", place, number), Returned)
            if self.random.random() < 0.5:
                await replica.restart()
            after = await look(place), replica.state["calls"]
            may_fail = not (case.must_pass and name == "store")
            is_right = after[0] == describe(expected) if passed else after == before and may_fail
            self.note(f"{name} {place}", case, (expected, after), passed=passed, is_right=is_right)
            return passed

        for place in self.places:
            for number, value in enumerate(case.values):
                if await attempt("store", place, number, deepcopy(value)):
                    change_in_place(edited := deepcopy(value), seed := self.random.randrange(99))
                    await attempt("edit", place, seed, edited)
        for place in self.places:
            expected = await look(place)
            await replica.restart(other_kind)
            result = await replica.call(f"rewrite_{case.name}", place)
            has_added = ADDED in repr(expected) or "'700'" in repr(expected)
            passed = isinstance(result, Returned)
            await replica.restart(kind if has_added or not passed else other_kind)
            found = await look(place)
            is_right = without_defaults(found) == without_defaults(expected)
            is_right &= passed or has_added or not case.must_pass or "'700'" in repr(replica.state)
            self.note(f"rewrite {place}", case, (expected, found), passed=passed, is_right=is_right)
            replica = await Replica.open(kind, on_leader=True)
            await replica.call(f"store_{case.name}", self.places[-1], 0)

    # Arguments and results.

    async def send(self, caller: str, version: int, position: int, number: int) -> None:
        """Send a value of the case at *position* both ways, from a *caller* with this *version*."""
        case, passes = self.versions[version][position], {}
        count = partial(self.callers["leader"], "count")
        for name in ("take", "ask_take", "give", "ask_give"):
            is_argument, calls = name.endswith("take"), await count()
            serving = version if caller == "follower" and name.startswith("ask") else self.leading
            value = self.versions[version if is_argument else serving][position].values[number]
            method = getattr(self.kinds[version], f"{name}_{case.name}")
            self.seen.clear()
            try:
                result = await self.callers[caller](
                    method, deepcopy(value) if is_argument else number
                )
            except (BadRequest, MethodRaised, OperationFailed, TypeError) as error:
                self.seen.append(error)
                has_reason = (is_argument and "Client" in caller) or version != serving
                # A caller with another version may be unable to read what the leader has returned.
                is_unreadable = (
                    version != serving and name == "give" and "nothing" not in str(error)
                )
                passes[name], is_right = False, has_reason or not case.must_pass
                is_right &= is_unreadable or await count() == calls
            else:
                self.seen += [] if is_argument else [result]
                may_lack, passes[name] = version < serving and not is_argument, True
                is_right = has_arrived(
                    value, self.seen[-1], is_concrete=case.is_concrete, may_lack=may_lack
                )
            self.note(f"{name} by {caller}", case, value, passed=passes[name], is_right=is_right)
        if caller != "follower" and passes["take"] != passes["ask_take"]:
            self.fail(f"a command and a query by {caller} differ", (case.hint, value))


@asynccontextmanager
async def callers_of(leading: type, following: type) -> AsyncIterator[dict[str, Any]]:
    """Start a leader, a follower that never leads, and both clients with their default settings."""
    async with AsyncExitStack() as stack:
        enter, local = stack.enter_async_context, "127.0.0.1:0"
        leader = await enter(RaftMachine.open(leading, MemoryDisk(), listen=local, create=True))
        joining = {"listen": local, "join": leader.address, "learner": True}
        follower = await enter(RaftMachine.open(following, MemoryDisk(), **joining))
        await follower.joined()
        client = await enter(Client(leader.address))
        blocking = stack.enter_context(SyncClient(leader.address))
        yield {
            "leader": leader.call,
            "follower": follower.call,
            "Client": client.call,
            "SyncClient": partial(anyio.to_thread.run_sync, blocking.call),
        }


@contextmanager
def without_shortcuts() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        for name, replacement in _SHORTCUTS.items():
            patch.setattr(_PRODUCT + name, replacement)
        yield


def _fail(what: str, details: Any) -> None:
    raise AssertionError(f"{what}: {details!r}")


async def check_every_path(random: Random, shapes: int = 6) -> None:
    """Each value arrives equal, or is refused and changes nothing, with and without shortcuts."""
    seed = random.random()
    await (usual := Run(seed, shapes, _fail)).go()
    with without_shortcuts():
        await (thorough := Run(seed, shapes, _fail)).go()
    assert usual.outcomes == thorough.outcomes
