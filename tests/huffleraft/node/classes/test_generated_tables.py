"""What a table returns does not depend on what its node has flushed or cached."""

from __future__ import annotations

from random import Random
from typing import Any

import anyio
import msgspec
import pytest

from huffleraft import Table, command, query
from huffleraft.node.classes import table_rows
from huffleraft.node.classes.listings import Listing
from huffleraft.node.classes.messages import Result, Returned
from tests.huffleraft.node.classes.replica import Replica, for_many_seeds

pytestmark = pytest.mark.long

ROWS_MAX = 6
LARGE = 400_000
"""Three such values are more than one read of a range returns."""


class Store:
    rows: Table[bytes]

    @command
    def put(self, key: str, size: int) -> None:
        self.rows[key] = bytes(size)

    @command
    def drop(self, key: str) -> bool:
        return self.rows.pop(key, None) is not None

    @command
    def clear(self) -> None:
        self.rows.clear()

    @command
    def total(self, prefix: str) -> int:
        return sum(len(self.rows[key]) for key in self.rows.keys_from(prefix))

    @command
    def size(self, key: str) -> int:
        try:
            return len(self.rows[key])
        except:  # noqa: E722  # as users write it
            return -1

    @query
    def keys(self, prefix: str) -> list[str]:
        return list(self.rows.keys_from(prefix))

    @query
    def peek(self, key: str) -> int:
        return self.size(key)


def expected(sizes: dict[str, int], name: str, key: str = "", size: int = 0) -> Any:
    """The result of a method of `Store`, by a plain dict."""
    listed = sorted(one for one in sizes if one.startswith(key))
    if name in {"total", "keys", "clear"} and len(listed) > ROWS_MAX:
        return "ValueError"
    match name:
        case "put":
            return sizes.update({key: size})
        case "drop":
            return sizes.pop(key, None) is not None
        case "clear":
            return sizes.clear()
        case "total":
            return sum(sizes[one] for one in listed)
        case "keys":
            return listed
        case _:
            return sizes.get(key, -1)


def value_of(result: Result) -> Any:
    return msgspec.msgpack.decode(result.value) if isinstance(result, Returned) else result.error


@pytest.mark.parametrize("count", [25])
def test_a_table_is_a_dict_whenever_its_node_flushes(
    count: int, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(table_rows, "ROWS_MAX", ROWS_MAX)
    monkeypatch.setattr(Listing, "page_size", (2, 1 << 20))

    async def check(random: Random) -> None:
        level = random.choice([4, 5, 9, 9])
        replica, sizes = await Replica.open(Store, level, on_leader=level == 9), {}
        for _ in range(80):
            key, prefix = random.choice("aä") + random.choice("012345"), random.choice(["", "a"])
            put = ("put", key, random.choice([1, 2, LARGE]))
            asked = random.choices(
                [
                    put,
                    ("drop", key),
                    ("size", key),
                    ("peek", key),
                    ("total", prefix),
                    ("keys", prefix),
                    ("clear",),
                ],
                weights=[10, 6, 2, 2, 4, 4, 0.5],
            )[0]
            assert value_of(await replica.call(*asked)) == expected(sizes, *asked), asked
            if random.random() < 0.2:
                await random.choice([replica.restart, replica.restart, replica.start])()

    for_many_seeds(check, count, request.node.nodeid)


def test_a_method_that_reads_all_rows_runs_a_few_times_only() -> None:
    runs = []

    class Counted:
        rows: Table[int]

        @command
        def fill(self) -> None:
            self.rows.update({str(number): 1 for number in range(2_000)})

        @query
        def total(self) -> int:
            runs.append(None)
            return sum(self.rows.values())

    async def check() -> None:
        replica = await Replica.open(Counted)
        await replica.call("fill")
        await replica.restart()
        assert value_of(await replica.call("total")) == 2_000

    anyio.run(check)
    assert len(runs) < 30
