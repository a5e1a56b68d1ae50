"""Which node each client uses while nodes join and leave. These tests send no real requests."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from jepsen_lite.history import EventType, HistoryWriter, read_history
from jepsen_lite.history.models import KV
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.clients.streaming import StreamingClient
from jepsen_lite.targets.huffleraft.workload.places import (
    PinnedSource,
    Places,
    RoamingSource,
    place_processes,
    process_count,
)
from jepsen_lite.workload.clients.request import Client, Outcome, Request
from jepsen_lite.workload.generators import Reader
from jepsen_lite.workload.processes import ClientProcesses, PlacedProcess, RateLimit
from jepsen_lite.workload.recorder import Recorder

pytestmark = pytest.mark.anyio

TIMEOUT = 10.0


def addresses(*nodes: str) -> dict[str, str]:
    return {node: f"127.0.0.1:{number}" for number, node in enumerate(nodes, 1)}


def test_each_node_has_a_place_and_a_new_node_takes_the_first_free_one() -> None:
    known = addresses("n1", "n2", "n3")
    places = Places(known, 4)
    assert [places.node_at(place) for place in range(4)] == ["n1", "n2", "n3", None]
    known["n4"] = "127.0.0.1:4"
    assert places.node_at(3) == "n4"
    del known["n2"]
    assert [places.node_at(place) for place in range(4)] == ["n1", None, "n3", "n4"]
    known["n5"] = "127.0.0.1:5"
    known["n6"] = "127.0.0.1:6"  # There is no place left for this one.
    assert [places.node_at(place) for place in range(4)] == ["n1", "n5", "n3", "n4"]


def test_a_pinned_source_keeps_its_client_until_its_node_leaves() -> None:
    known = addresses("n1")
    source = PinnedSource(Places(known, 1), 0, derive_rng(1))
    first = source.current()
    assert first is not None
    assert first.node == "n1"
    assert source.current() is first
    del known["n1"]
    assert source.current() is None
    known["n2"] = "127.0.0.1:2"
    second = source.current()
    assert second is not None
    assert second.node == "n2"


def test_a_roaming_source_gets_a_new_client_when_a_known_node_has_left() -> None:
    known = addresses("n1", "n2")
    source = RoamingSource(known, derive_rng(1))
    first = source.current()
    known["n3"] = "127.0.0.1:3"
    assert source.current() is first  # The client discovers a new node when it needs to.
    del known["n1"]
    assert source.current() is not first
    assert source.known == {"n2", "n3"}


def test_every_place_has_four_processes_and_nine_others_roam() -> None:
    placed = place_processes(addresses("n1", "n2"), 7, places=3)
    assert len(placed) == process_count(3) == 21
    clients = [one.where.current() for one in placed]
    streaming = [one for one in clients if isinstance(one, StreamingClient)]
    assert {one.node for one in streaming} <= {"n1", "n2"}
    per_node = Counter("vacant" if one is None else one.node for one in clients)
    per_node.subtract(one.node for one in streaming)
    assert per_node == {"n1": 4, "n2": 4, "vacant": 4, None: 7}


@dataclass
class FakeClient:
    """A client that succeeds at once, and records that it was used and closed."""

    node: str | None
    used: asyncio.Event = field(default_factory=asyncio.Event)
    closed: asyncio.Event = field(default_factory=asyncio.Event)

    async def perform(self, request: Request) -> Outcome:
        self.used.set()
        return Outcome(type=EventType.OK, value=None)

    async def close(self) -> None:
        self.closed.set()


@dataclass
class ChosenSource:
    """A source whose client the test chooses."""

    client: Client | None

    def current(self) -> Client | None:
        return self.client


async def test_processes_stop_when_their_node_leaves_and_get_new_numbers_at_the_next(
    tmp_path: Path,
) -> None:
    first, second, other = FakeClient("n1"), FakeClient("n3"), FakeClient("n2")
    moving = ChosenSource(first)
    placed = [
        PlacedProcess(source, Reader(derive_rng(1))) for source in (moving, ChosenSource(other))
    ]
    with HistoryWriter(tmp_path / "history.jsonl") as history:
        recorder = Recorder(history, lambda: 0, processes=2)
        async with (
            asyncio.timeout(TIMEOUT),
            ClientProcesses(recorder, placed, RateLimit()).at_work(),
        ):
            await first.used.wait()
            await other.used.wait()
            moving.client = None
            await first.closed.wait()
            moving.client = second
            await second.used.wait()
    assert second.closed.is_set()
    assert other.closed.is_set()
    nodes_by_process: dict[object, set[object]] = {}
    for one in read_history(tmp_path / "history.jsonl", KV).operations:
        assert one.completion is not None
        nodes_by_process.setdefault(one.process, set()).add(one.completion.extra["node"])
    assert nodes_by_process == {0: {"n1"}, 1: {"n2"}, 2: {"n3"}}
