"""What the caller of a replicated method gets: messages, times, and values that JSON lacks."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

import pytest

from huffleraft import At, Client, MemoryDisk, RaftMachine, SessionStamp, command, query
from huffleraft.errors import BadRequest, MethodRaised
from huffleraft.node.classes.messages import Raised
from huffleraft.node.machine.results import Refused
from tests.huffleraft.node.classes.replica import Replica

pytestmark = pytest.mark.anyio


class UnprintableError(Exception):
    def __str__(self) -> str:
        raise RuntimeError


class Board:
    @command
    def fail(self, how: str) -> None:
        errors = {
            "long": ValueError("x" * 10**6),
            "odd": ValueError("\ud800"),
            "mute": UnprintableError(),
        }
        raise errors.get(how, ValueError(how))

    @command
    def until(self, end: float | None = math.inf) -> str:
        return repr(end)

    @command
    def now(self, at: At = At.FILLED_IN) -> float:
        return at.timestamp

    @command
    def loop(self) -> Any:
        items: list[Any] = []
        items += [items, items]
        return items

    @query
    def cells(self) -> dict[tuple[int, int], int]:
        return {(1, 2): 3}

    @query
    def best(self) -> list[float | None]:
        return [None, math.nan]

    @query
    def half(self) -> int:
        return 0.5

    @query
    def votes(self) -> Counter[int]:
        return Counter([7, 7])


@pytest.fixture
async def node() -> AsyncIterator[RaftMachine[Board]]:
    async with RaftMachine.open(Board, MemoryDisk(), listen="127.0.0.1:0", create=True) as node:
        yield node


@pytest.fixture
async def client(node: RaftMachine[Board]) -> AsyncIterator[Client]:
    async with Client(node.address) as client:
        yield client


async def test_an_exception_arrives_with_its_message(
    node: RaftMachine[Board], client: Client
) -> None:
    for how, message in (
        ("seat A1 is taken", "seat A1 is taken"),
        ("long", "x" * 2_000),
        ("odd", "\\ud800"),
        ("mute", "(its __str__ raised RuntimeError)"),
    ):
        for caller in (node, client):
            with pytest.raises(MethodRaised) as raised:
                await caller.call(Board.fail, how)
            assert raised.value.message == message
            assert str(raised.value).endswith(message)


async def test_a_repeated_answer_has_the_name_alone(node: RaftMachine[Board]) -> None:
    stamp = SessionStamp(await node.register_session(), 1)
    for message in ("taken", ""):
        with pytest.raises(MethodRaised) as raised:
            await node.call_once(stamp, Board.fail, "taken")
        assert (raised.value.error, raised.value.message) == ("ValueError", message)


async def test_a_value_without_a_json_form_is_refused(
    node: RaftMachine[Board], client: Client
) -> None:
    for method in (Board.cells, Board.best):
        with pytest.raises(MethodRaised, match="the result has no JSON form"):
            await client.call(method.__name__)
        assert repr(await client.call(method)) == repr(await node.call(method))
    for method in (Board.until, "until"):
        with pytest.raises(BadRequest, match="JSON has no infinite numbers"):
            await client.call(method, math.inf)
    assert await client.call(Board.until) == "inf"
    assert await node.call(Board.cells) == {(1, 2): 3}


async def test_a_result_is_read_by_its_annotation_or_refused(
    node: RaftMachine[Board], client: Client
) -> None:
    for caller in (node, client):
        with pytest.raises(MethodRaised, match="does not fit the method's return annotation"):
            await caller.call(Board.half)
        with pytest.raises(MethodRaised, match="the result contains itself"):
            await caller.call(Board.loop)
        assert (await caller.call(Board.votes)).most_common() == [(7, 2)]


async def test_the_timestamp_is_the_leaders_unix_time(node: RaftMachine[Board]) -> None:
    before = time.time()
    assert before <= await node.call(Board.now) <= time.time()


async def test_a_call_of_level_4_has_no_message_and_no_timestamp() -> None:
    replica = await Replica.open(Board, level=4)
    assert await replica.call("fail", "taken") == Raised("ValueError", 3)
    assert await replica.call("now") == Raised("AttributeError", 4)


async def test_a_damaged_command_has_no_sentence_as_its_result() -> None:
    assert await (await Replica.open(Board)).apply(b"\x01?") == Refused("frame-invalid")
