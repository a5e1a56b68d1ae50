"""For generated pairs of versions of a class, a node either loses nothing or stops."""

from __future__ import annotations

from dataclasses import make_dataclass
from random import Random
from typing import Any

import pytest

from huffleraft import Table, command
from huffleraft.errors import MachineMismatch
from huffleraft.machine import table_machine
from tests.machine.replica import Replica, call, for_many_seeds


def with_names(names: list[str], kind: str, seen: list[Any]) -> type:
    """A class that has *names* as its *kind* of thing, and appends what it reads to *seen*."""
    record = make_dataclass("Record", [(name, int, 0) for name in names])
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
    monkeypatch.setattr(table_machine, "_SAMPLE_ROWS", 1)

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


def test_stored_data_is_all_there_after_any_change_or_the_node_names_it(
    request: pytest.FixtureRequest,
) -> None:
    async def check(random: Random) -> None:
        kind = random.choice(["attributes", "tables", "fields", "fields in a table"])
        before, after = (random.sample(["a", "a0", "b", "ab"], random.randint(1, 4)) for _ in "12")
        seen: list[dict[str, int]] = []
        replica = await Replica.open(with_names(before, kind, seen))
        values = {name: random.randint(1, 9) for name in before}
        await replica.call("write", values)
        lost = sorted(set(before) - set(after))
        if lost:
            with pytest.raises(MachineMismatch, match=rf"has (Record\.)?{lost[0]}\b"):
                await replica.restart(with_names(after, kind, seen))
        else:
            await replica.restart(with_names(after, kind, seen))
            if kind != "fields in a table":  # where the page asks for unset fields instead
                joiner = await Replica.open(replica.kind)
                await joiner.call("write", values)
                assert await replica.machine.digest() == await joiner.machine.digest()
            await replica.call("read")
            assert used(seen[-1]) == values

    for_many_seeds(check, 40, request.node.nodeid)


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
