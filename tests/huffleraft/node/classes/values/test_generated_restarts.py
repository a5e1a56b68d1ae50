"""For generated annotations and values, neither a call nor a restart changes a value."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from contextlib import suppress
from itertools import chain
from random import Random
from typing import Any

import anyio
import msgspec
import pytest

from huffleraft import At, Table, command, query
from huffleraft.errors import StateNotSaved
from huffleraft.node.classes.messages import Raised, RaisedWithMessage
from huffleraft.node.classes.methods import methods_of
from huffleraft.node.classes.values.losses import Purpose
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.node.classes.generated import (
    SCALARS,
    TYPES,
    Generator,
    describe,
    named_parts,
    rebuilt,
)
from tests.huffleraft.node.classes.replica import Replica, for_many_seeds
from tests.huffleraft.node.classes.values.paths import check_every_path

COUNTS = [30, pytest.param(300, marks=pytest.mark.long)]
STEPS = 3
DELETE = object()


def class_for(hints: dict[str, Any], steps: list[dict[str, Any]], random: Random) -> type:
    """A class whose command `step(n)` sets the attributes in ``steps[n]``."""

    def begin(self: Any) -> None:
        self.spare, self.moment = 0, 0.0
        self.counts = defaultdict(lambda: defaultdict(lambda: 1))

    @command
    def step(self: Any, number: int, at: At = At.FILLED_IN) -> None:
        self.counts[str(number % 2)][str(number)] += 1
        self.moment = getattr(at, "timestamp", at.time)
        copies: dict[int, Any] = {}
        for name, value in steps[number].items():
            if value is DELETE:
                vars(self).pop(name, None)
            else:
                setattr(self, name, rebuilt(value, random, copies))
        if number > 0:  # what it has changed stays, and the message differs between nodes
            raise ValueError(id(self))

    annotations = {"counts": dict[str, dict[str, int]], **hints}
    members = {"__init__": begin, "step": step, "__annotations__": annotations}
    return type("Generated", (), members | {one.__name__: one for one in TYPES})


def generated_class(random: Random, **how: bool) -> type:
    generator = Generator(random, **how)
    first = generator.shape()
    shapes = {"first": first, "second": random.choice([first, generator.shape()])}
    hints = {name: shape.hint for name, shape in shapes.items()}
    steps: list[dict[str, Any]] = []
    for _ in range(STEPS):
        names = random.sample(sorted(shapes), random.randint(1, 2))
        steps.append({name: shapes[name].draw() for name in names})
        if not how.get("exact") and random.random() < 0.3:
            steps[-1][random.choice(["spare", "undeclared"])] = random.choice(
                [DELETE, 2.5, (1, [2]), {"a", "b", "cd", "é"}, Counter("aab")]
            )
    return class_for(hints, steps, random)


async def run_both(kind: type, level: int) -> tuple[Replica, Replica, list[StateNotSaved]]:
    """Run all steps on a replica that never stops and on one that always restarts."""
    steady, restarted = await Replica.open(kind, level), await Replica.open(kind, level)
    unsaved = []
    for number in range(STEPS):
        for replica in (steady, restarted):
            moment = max(replica.state["moment"], 1e9)
            result = await replica.call("step", number, sequence=number + 1)
            if level >= 5:
                assert replica.state["moment"] >= moment, "a Unix time, which never goes back"
                assert number == 0 or result.message == str(id(replica.machine._own.target))
        try:
            await restarted.machine.flush()
        except StateNotSaved as error:
            unsaved.append(error)
        await restarted.start()
        if level >= 5:
            assert described(restarted) == described(steady), kind.__annotations__
        else:  # where an equal value may have another type
            assert with_lists(restarted.state) == with_lists(steady.state)
            assert sharing(restarted) == sharing(steady)
    return steady, restarted, unsaved


def with_lists(value: Any) -> Any:
    """*value* with lists for its tuples, and dicts for its records."""
    parts = value.items() if isinstance(value, dict) else named_parts(value)
    if parts is not None:
        return {key: with_lists(part) for key, part in parts}
    return list(map(with_lists, value)) if isinstance(value, list | tuple | deque) else value


def described(replica: Replica) -> Any:
    return describe(sorted(replica.state.items()))


def sharing(replica: Replica) -> tuple[int, ...]:
    """How many shared objects and subclasses of dict the state has."""
    text = repr(described(replica))
    return tuple(map(text.count, ("the same as", "defaultdict", "Counter", "OrderedDict")))


async def require_same_hash(one: Replica, other: Replica) -> None:
    assert await one.machine.digest() == await other.machine.digest(), one.kind.__annotations__
    assert one.machine.state_parts() == other.machine.state_parts()


@pytest.mark.long
@pytest.mark.parametrize("count", COUNTS)
def test_a_restart_keeps_types_shared_objects_and_the_hash(
    count: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        steady, restarted, unsaved = await run_both(generated_class(random), 5)
        assert unsaved == []
        await require_same_hash(steady, restarted)

    for_many_seeds(check, count, request.node.nodeid)


@pytest.mark.long
@pytest.mark.parametrize("level", [4, 5])
@pytest.mark.parametrize("count", COUNTS)
def test_a_state_that_cannot_be_restored_is_named_and_kept_in_the_log(
    count: int, level: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        _, _, unsaved = await run_both(generated_class(random, wrong=True), level)
        for error in unsaved:
            names = ("first", "second", "spare", "undeclared")
            assert any(f"in the attribute {name}" in str(error) for name in names), error

    for_many_seeds(check, count, request.node.nodeid)


@pytest.mark.long
def test_every_scalar_is_restored_exactly_or_named(request: pytest.FixtureRequest) -> None:
    async def check(random: Random) -> None:
        for hint, *groups in SCALARS:
            for value in chain(*groups):
                kind = class_for({"first": hint}, [{"first": value}] * STEPS, random)
                _, _, unsaved = await run_both(kind, 5)
                assert all("in the attribute first" in str(error) for error in unsaved)

    for_many_seeds(check, 1, request.node.nodeid)


@pytest.mark.parametrize("count", COUNTS)
def test_replicas_whose_states_differ_compare_as_different(
    count: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        shape = Generator(random, exact=True).shape(2)
        name, values = random.choice(["first", "spare", "undeclared"]), [shape.draw(), shape.draw()]
        parts = []
        for value in values:
            replica = await Replica.open(class_for({"first": shape.hint}, [{name: value}], random))
            await replica.call("step", 0)
            with suppress(StateNotSaved):
                parts.append(replica.machine.state_parts())
        if len(parts) == 2 and values[0] != values[1]:
            ours, theirs = parts
            assert any(ours[part] != theirs.get(part, ours[part]) for part in ours), name

    for_many_seeds(check, count, request.node.nodeid)


def with_a_mistake(random: Random, *, in_query: bool) -> type:
    """A class whose query changes its state, or whose command stores what cannot be saved."""
    shape = Generator(random, exact=True).shape(2)
    values = [shape.draw()] if in_query else [shape.draw(), object()]

    def write(self: Any) -> None:
        self.items.extend(values)

    def idle(self: Any) -> None: ...

    members = (
        {"write": query(write), "idle": command(idle)} if in_query else {"write": command(write)}
    )
    hints = {"items": list[shape.hint]}
    members["__runs_on__"] = "every-node" if in_query else random.choice(["leader", "every-node"])
    return type("Generated", (), {"items": [], "__annotations__": hints, **members})


@pytest.mark.parametrize("count", [1, pytest.param(20, marks=pytest.mark.long)])
@pytest.mark.parametrize("in_query", [False, True])
@pytest.mark.long
def test_check_machine_refuses_a_class_with_a_mistake(
    in_query: bool, count: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        kind = with_a_mistake(random, in_query=in_query)
        with pytest.raises(NotConforming, match="a query must" if in_query else "to save every"):
            await anyio.to_thread.run_sync(check_machine, kind)

    for_many_seeds(check, count, request.node.nodeid)


@pytest.mark.long
@pytest.mark.parametrize("count", COUNTS)
def test_level_4_saves_a_plain_state_as_a_map_of_its_attributes(
    count: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        kind = generated_class(random, exact=True)
        _, replica, unsaved = await run_both(kind, 4)
        assert unsaved == []
        (saved,) = (row.value[8:] for key, row in replica.rows.rows.items() if key)
        assert len(saved) == len(msgspec.msgpack.encode(replica.state))
        if "set" not in repr(described(replica)):
            assert saved == msgspec.msgpack.encode(replica.state)

    for_many_seeds(check, count, request.node.nodeid)


def table_class(hint: Any, values: list[Any], random: Random) -> type:
    """A class whose command `put(n)` stores ``values[n]`` in a table, and returns it."""

    def put(self: Any, number: int) -> Any:
        self.rows[str(number)] = value = rebuilt(values[number], random, {})
        return value

    def get(self: Any, number: int) -> Any:
        return self.rows[str(number)]

    get.__annotations__["return"] = hint
    members = {"put": command(put), "get": query(get), "__annotations__": {"rows": Table[hint]}}
    return type("Generated", (), members)


@pytest.mark.long
@pytest.mark.parametrize("count", COUNTS)
def test_rows_and_results_are_equal_on_all_nodes_and_can_be_read(
    count: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        exact = random.random() < 0.5
        shape = Generator(random, exact=exact, wrong=not exact).shape()
        values = [shape.draw() for _ in range(STEPS)]
        kind = table_class(shape.hint, values, random)
        steady, restarted = await Replica.open(kind), await Replica.open(kind)
        for number, value in enumerate(values):
            put = await steady.call("put", number, sequence=number + 1)
            await restarted.call("put", number, sequence=number + 1)
            await restarted.restart()
            await require_same_hash(steady, restarted)
            got = await restarted.call("get", number)
            if isinstance(put, Raised):
                assert isinstance(put, RaisedWithMessage)
                assert not exact, put
                assert got.error == "KeyError"
            else:
                row = restarted.rows.rows[f"table/rows/{number}"]
                stored, _ = restarted.machine.definition.tables["rows"].decode(row, Purpose.COMMAND)
                assert describe(stored) == describe(rebuilt(value, random, {})), shape.hint
                assert not exact or methods_of(kind)["get"].result(got.value) == value

    for_many_seeds(check, count, request.node.nodeid)


@pytest.mark.long
@pytest.mark.parametrize("count", [2, pytest.param(30, marks=pytest.mark.full)])
def test_a_value_is_equal_or_refused_on_every_path(
    count: int, request: pytest.FixtureRequest
) -> None:
    for_many_seeds(check_every_path, count, request.node.nodeid)
