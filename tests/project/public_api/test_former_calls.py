"""Calls written against either release still work, by position and by keyword."""

import asyncio
import inspect
from dataclasses import dataclass, field, replace
from random import Random
from types import SimpleNamespace

import msgspec
import pytest

from huffleraft.core import invariants
from jepsen_lite import workload
from jepsen_lite.canaries import run as canary_run
from jepsen_lite.clients import Outcome, Request
from jepsen_lite.history import EventType, History, HistoryWriter, read_history
from jepsen_lite.history.grammar import Grammar
from jepsen_lite.models import KV
from jepsen_lite.nemeses.kinds import View
from jepsen_lite.support.clock import RunClock
from jepsen_lite.targets.huffleraft import canaries
from jepsen_lite.targets.huffleraft.cluster import Cluster, ClusterConfig, NodeProcess
from jepsen_lite.verdicts import Demands
from jepsen_lite.workload import clients
from tests.huffleraft.raftstore.stores import free_addresses

READ = Request("read", "k")
OK = Outcome(type=EventType.OK)


@dataclass(frozen=True)
class Release:
    """What a release calls the things that were renamed."""

    request: str
    generator: str
    placed: str
    current: str
    every_kind: str
    without_snapshot: str


FIRST = Release("wish", "diet", "seats", "look", "whole_deck", "owing")
SECOND = Release("request", "generator", "placed", "current", "every_kind", "without_snapshot")


@pytest.fixture(params=[FIRST, SECOND], ids=["first", "second"])
def release(request):
    return request.param


@pytest.fixture
def recorder(tmp_path):
    with HistoryWriter(tmp_path / "history.jsonl") as writer:
        yield workload.Recorder(writer, lambda: 0, 100)


@dataclass
class FirstReleaseClient(clients.Client):
    asked: asyncio.Event = field(default_factory=asyncio.Event)
    node = None

    async def perform(self, wish):
        self.asked.set()
        return OK


class FirstReleaseReader(workload.Reader):
    last = None

    def heard(self, wish, outcome):
        super().heard(wish=wish, outcome=outcome)
        self.last = wish


def test_a_request_is_recorded_and_heard_under_either_keyword(release, recorder):
    request = {release.request: READ}
    generator = FirstReleaseReader(Random(0))
    process = workload.Process(
        number=0, client=FirstReleaseClient(), recorder=recorder, **{release.generator: generator}
    )
    mixer = workload.Mixer(Random(0))

    assert asyncio.run(process.ask(**request)) is OK
    recorder.invoke(process=1, **request)
    recorder.complete(process=1, outcome=OK, **request)
    mixer.heard(outcome=Outcome(type=EventType.OK, value="seen"), **request)
    workload.Generator.heard(mixer, outcome=OK, **request)

    assert (generator.last, recorder.total, mixer._seen) == (READ, 2, {"k": "seen"})


def test_the_clients_perform_under_either_keyword(release):
    addresses = {"n1": free_addresses(1)[0]}

    async def perform(client):
        assert inspect.iscoroutinefunction(client.perform)
        try:
            return await client.perform(**{release.request: READ})
        finally:
            await client.close()

    for client in (
        clients.PinnedClient("n1", addresses, rolls=Random(0), deadline=0.02),
        clients.RoamingClient(addresses, rolls=Random(0), deadline=0.02),
    ):
        assert asyncio.run(perform(client)).type in (EventType.FAIL, EventType.INFO)


@pytest.mark.parametrize("is_subclass", [True, False])
def test_processes_use_a_source_that_defines_either_method(release, recorder, is_subclass):
    client, generator = FirstReleaseClient(), workload.Reader(Random(0))
    ours = workload.seats_for({}, 0, places=0)[0]
    bases, arguments = ((type(ours.where),), ({}, Random(0))) if is_subclass else ((), ())
    where = type("Source", bases, {release.current: lambda _: client})(*arguments)
    seat = replace(ours, where=where, **{release.generator: generator})
    crowd = workload.Crowd(recorder=recorder, pace=workload.Pace(), **{release.placed: [seat]})

    async def work():
        async with asyncio.timeout(30), crowd.at_work():
            await client.asked.wait()

    asyncio.run(work())

    assert recorder.total > 0
    assert getattr(seat, release.generator) is generator
    assert workload.Seat(where=where, **{release.generator: generator}) == seat


def test_the_first_releases_workload_fits_into_one_history(tmp_path):
    seats = workload.seats_for({"n1": free_addresses(1)[0]}, 0, places=1)
    with HistoryWriter(tmp_path / "history.jsonl") as writer:
        recorder = workload.Recorder(writer, lambda: 0, workload.crowd_size(1))
        for number, seat in enumerate(seats):
            assert seat.where.look() is not None
            recorder.invoke(number, seat.diet.next(number))

    assert len(read_history(tmp_path / "history.jsonl", KV).operations) == recorder.processes == 8


def test_demands_take_and_show_either_name(release):
    demands = Demands(**{release.every_kind: False})

    assert getattr(demands, release.every_kind) is False
    assert msgspec.json.decode(msgspec.json.encode(demands), type=Demands) == demands != Demands()


def test_the_view_of_a_fault_has_either_name(release):
    view = View((), (), None, **{release.without_snapshot: frozenset({"n1"})})

    assert getattr(view, release.without_snapshot) == {"n1"}
    assert view.struck is view.under_fault


def test_the_cores_history_takes_four_or_five_arguments():
    logs, committed = {"n1": "log"}, ["entry"]

    first = invariants.History({}, {}, {}, committed)
    second = invariants.History({}, {}, {}, logs, committed)

    assert (first.logs, first.committed) == ({}, committed)
    assert (second.logs, second.committed) == (logs, committed)
    assert invariants.History({}, {}, {}, logs).logs is logs


def test_a_paired_history_takes_warnings_or_a_torn_line():
    first, second = History.paired(Grammar(KV), [], "a", "b"), History.paired(Grammar(KV), [], 3)

    assert (first.warnings, first.torn) == (("a", "b"), None)
    assert (len(second.warnings), second.torn) == (1, 3)
    assert History.paired(Grammar(KV), [], torn=3) == second


def test_a_cluster_needs_no_node_type(tmp_path):
    proxy = SimpleNamespace(addresses={"n1": free_addresses(1)[0]})

    cluster = Cluster(ClusterConfig(size=1), tmp_path, proxy, RunClock())

    assert type(cluster.nodes["n1"]) is NodeProcess
    cluster._process_events.close()
    cluster._statuses.close()


def test_a_canary_is_run_with_or_without_a_play(tmp_path, monkeypatch):
    runs = []

    async def perform(plan, folder, _progress, play):
        runs.append((plan.plant, plan.seed, folder, play))

    async def play(_stage): ...

    monkeypatch.setattr(canary_run, "perform", perform)
    monkeypatch.setattr(canary_run, "canary_schedule", lambda play: play)
    monkeypatch.setattr(canary_run, "check_run", lambda _: None)

    asyncio.run(canaries.sing("none", play, 7, tmp_path))
    asyncio.run(canaries.sing(name="none", play=play, seed=7, folder=tmp_path))
    asyncio.run(canaries.sing("none", 7, tmp_path))
    asyncio.run(canaries.sing(name="none", seed=7, folder=tmp_path, simulated=False))

    plays = [play, play, canaries.SCHEDULES["none"], canaries.SCHEDULES["none"]]
    assert runs == [("none", 7, tmp_path, one) for one in plays]
