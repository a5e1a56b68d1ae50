"""For generated pairs of versions of a class, a node either loses nothing or stops."""

from __future__ import annotations

import re
from dataclasses import make_dataclass
from itertools import product
from random import Random
from typing import Any

import pytest

from huffleraft import Table, command
from huffleraft.errors import MachineMismatch
from huffleraft.node.classes.leader import stored
from tests.huffleraft.node.classes.generated import Generator, Money, describe
from tests.huffleraft.node.classes.replica import Replica, call, for_many_seeds

NAMES = ["a", "a0", "ab", "größe"]
_Coin = make_dataclass("Money", [("amount", int), ("mint", str, "")], frozen=True)
LEAVES = [
    (int, [0, 8]),
    (int | float, [3, 2.5]),
    (_Coin, [_Coin(1, "a"), _Coin(2, "b")]),
    (Money, [Money(1.5)]),
    (float, [0.5]),
    (make_dataclass("Money", [("amount", int)], frozen=True), []),
    (make_dataclass("Money", [("amount", float), ("mint", str, "")], frozen=True), []),
    (int | None, []),
    (str, []),
]
"""Annotations that one version may have where another has a different one. Five have values."""


def with_names(names: list[str], kind: str, seen: list[Any]) -> type:
    """A class that has *names* as its *kind* of thing, and appends what it reads to *seen*."""
    # Each version gets new string objects, as it would in a new process.
    record = make_dataclass("Record", [(name.encode().decode(), int, 0) for name in names])
    hints: dict[str, Any] = {
        "attributes": dict.fromkeys(names, int),
        "tables": dict.fromkeys(names, Table[int]),
        "fields": {"records": dict[str, list[record | None]]},
        "fields in a table": {"records": Table[list[record | None]]},
    }.get(kind, {})

    def write(self: Any, values: dict[str, int]) -> None:
        if "records" in hints:
            records = getattr(self, "records", {})
            records[str(len(records))] = [None, record(**values)]
            vars(self)["records"] = records
        for name in hints.keys() & values.keys():
            if kind == "tables":
                getattr(self, name)["key"] = values[name]
            else:
                setattr(self, name, values[name])

    def read(self: Any) -> None:
        if "records" in hints:
            seen.append(vars(self.records[max(self.records)][1]))
        elif kind == "tables":
            seen.append({name: getattr(self, name).get("key", 0) for name in names})
        else:
            seen.append({name: getattr(self, name, 0) for name in names})

    def give(self: Any, value: Any) -> None:
        seen.append(vars(value))

    give.__annotations__["value"] = record
    scope = {"seen": seen}
    parameters = "".join(f", {name}: int = 0" for name in names)
    arguments = "".join(f"{name}={name}, " for name in names)
    exec(f"def take(self{parameters}): seen.append(dict({arguments}))", scope)
    methods = {one.__name__: command(one) for one in (write, read, give, scope["take"])}
    return type("Generated", (), {"__annotations__": hints, **methods})


def test_a_row_that_does_not_fit_stops_the_node_even_if_the_start_missed_it(
    monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(stored, "_SAMPLE_ROWS", 1)

    async def check(random: Random) -> None:
        fewer, more = ["a"], ["a", *random.sample("bc", random.randint(1, 2))]
        replica = await Replica.open(with_names(fewer, "fields in a table", []))
        await replica.call("write", {"a": 1})
        await replica.restart(with_names(more, "fields in a table", []))
        await replica.call("write", dict.fromkeys(more, 1))
        await replica.restart(with_names(fewer, "fields in a table", []))
        with pytest.raises(MachineMismatch, match=r"the table records has Record\.[bc]"):
            await replica.call("read")

    for_many_seeds(check, 2, request.node.nodeid)


def used(values: dict[str, int]) -> dict[str, int]:
    return {name: value for name, value in values.items() if value}


async def change_version(replica: Replica, kind: type, random: Random) -> str | None:
    """Give the state to the class *kind*, by a restart or in a snapshot.

    If the node refuses, stop it, start it with its former class, and return the error's message.
    """
    former = replica.kind
    try:
        await random.choice([replica.restart, replica.install_snapshot])(kind)
    except MachineMismatch as error:
        await replica.restart(former)
        return str(error)
    return None


@pytest.mark.long
def test_stored_data_is_all_there_after_any_change_or_the_node_names_it(
    request: pytest.FixtureRequest,
) -> None:
    async def check(random: Random) -> None:
        kind = random.choice(["attributes", "tables", "fields", "fields in a table"])
        before, after = (random.sample(NAMES, random.randint(1, 4)) for _ in "12")
        seen: list[dict[str, int]] = []
        replica = await Replica.open(with_names(before, kind, seen))
        values = {name: random.randint(1, 9) for name in before}
        await replica.call("write", values)
        lost, added = sorted(set(before) - set(after)), sorted(set(after) - set(before))
        new, is_declared = with_names(after, kind, seen), random.random() < 0.5
        if is_declared:
            renamed = {} if "fields" in kind else dict(zip(added, lost, strict=False))
            removed = lost[len(renamed) :]
            new.__stored_as__ = renamed
            new.__removed__ = {"Record." * ("fields" in kind) + name for name in removed}
            values = {name: values.get(renamed.get(name, name), 0) for name in after}
        refusal = await change_version(replica, new, random)
        if lost and not is_declared:
            assert re.search(rf"has (Record\.)?{lost[0]}\b", refusal or ""), refusal
        else:
            assert refusal is None
        if not lost and kind != "fields in a table":  # where the page asks for unset fields instead
            joiner = await Replica.open(new)
            await joiner.call("write", {name: values[name] for name in before})
            assert await replica.machine.digest() == await joiner.machine.digest()
        await replica.call("read")
        assert used(seen[-1]) == used(values)

    for_many_seeds(check, 60, request.node.nodeid)


def holding(hint: Any, value: Any) -> type:
    """A class whose command `write` stores *value* in an attribute with the annotation *hint*."""

    def write(self: Any) -> None:
        self.held = value

    return type("Generated", (), {"__annotations__": {"held": hint}, "write": command(write)})


async def require_kept_or_named(old: Any, new: Any, value: Any, random: Random) -> bool:
    """Store *value* under the annotation *old*, change that to *new*, and return if it is taken."""
    replica = await Replica.open(holding(old, value))
    await replica.call("write")
    refusal = await change_version(replica, holding(new, None), random)
    assert describe(replica.state["held"]) == describe(value), (old, new)
    assert refusal is None or "attribute held" in refusal
    return refusal is None


@pytest.mark.long
@pytest.mark.parametrize("count", [60, pytest.param(1000, marks=pytest.mark.long)])
def test_another_annotation_keeps_every_value_or_the_node_names_the_attribute(
    count: int, request: pytest.FixtureRequest
) -> None:
    async def check(random: Random) -> None:
        (old, values), (new, _) = random.choice(LEAVES[:3]), random.choice(LEAVES)
        other, seed = (*random.choice(LEAVES[:5]), [], []), random.random()
        before, after = (
            Generator(Random(seed), exact=True, scalars=[(leaf, values, [], []), other]).shape()
            for leaf in (old, new)
        )
        is_taken = await require_kept_or_named(before.hint, after.hint, before.draw(), random)
        assert is_taken or new not in (old, old | None, old | float)

    for_many_seeds(check, count, request.node.nodeid)


@pytest.mark.long
def test_the_same_for_every_pair_of_annotations_in_every_collection(
    request: pytest.FixtureRequest,
) -> None:
    async def check(random: Random) -> None:
        for (old, values), (new, _) in product(LEAVES[:3], LEAVES):
            await require_kept_or_named(set[old], set[new], set(values), random)
            await require_kept_or_named(list[old], list[new], values, random)
            keys = dict.fromkeys(values, "a")
            await require_kept_or_named(dict[old, str], dict[new, str], keys, random)

    for_many_seeds(check, 1, request.node.nodeid)


@pytest.mark.long
def test_a_node_gets_all_arguments_of_any_other_version_or_stops(
    request: pytest.FixtureRequest,
) -> None:
    async def check(random: Random) -> None:
        ours, theirs = (["a", "b", "c"][: random.randint(1, 3)] for _ in range(2))
        seen: list[dict[str, int]] = []
        replica = await Replica.open(with_names(ours, "arguments", seen))
        proposer = with_names(theirs, "arguments", [])
        values = {name: random.randint(0, 1) for name in theirs}
        if random.random() < 0.5:
            proposed, fits = (
                call(proposer, "take", *values.values()),
                used(values).keys() <= set(ours),
            )
        else:
            proposed, fits = call(proposer, "give", values), values.keys() <= set(ours)
        if fits:
            await replica.apply(proposed)
            assert used(seen[-1]) == used(values)
        else:
            with pytest.raises(MachineMismatch):
                await replica.apply(proposed)

    for_many_seeds(check, 40, request.node.nodeid)
