"""A campaign handles each kind of response from an executor. These tests run no simulation."""

import asyncio
import pickle
import zlib
from concurrent.futures import BrokenExecutor, Executor, Future

import msgspec
import pytest

from jepsen_lite.campaign import Campaign, CampaignStopped, coordinator, plan_for_seed
from jepsen_lite.campaign.archive import pack, unpack
from jepsen_lite.campaign.results import FinishedRun
from jepsen_lite.campaign.worker import Request, Response

VERSION = "this version"


class KilledWorker(Exception):  # noqa: N818  # the name that Dask uses
    pass


class Scripted(Executor):
    """Responds to each request with `respond(seed)`, which returns fields of the response."""

    def __init__(self, respond):
        self.respond = respond
        self.requests = []

    @property
    def seeds(self):
        plans = (request.plan or request.target_plan for request in self.requests)
        return [plan and plan.seed for plan in plans]

    def submit(self, function, call):
        request = msgspec.msgpack.decode(pickle.loads(call), type=Request)
        self.requests.append(request)
        seed, future = self.seeds[-1], Future()
        run = FinishedRun(seed=seed or 0, command="")
        try:
            fields = {"host": "far", "version": VERSION, "run": run} | (self.respond(seed) or {})
        except asyncio.CancelledError:
            future.cancel()
        except Exception as error:  # noqa: BLE001
            future.set_exception(error)
        else:
            future.set_result(msgspec.msgpack.encode(Response(**fields)))
        return future


def only_the_request(version, machine, encoded):
    return encoded


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that starts exactly *count* runs, and returns the whole campaign's runs."""
    monkeypatch.setattr(coordinator, "read_version", lambda _: VERSION)
    monkeypatch.setattr(coordinator, "run_on_worker", only_the_request)

    async def campaign(executor, count):
        plans = []

        def make_plan(seed):
            plans.append(seed)
            return plan_for_seed(seed)

        class Clock:  # it counts runs; the constructor also makes a plan
            monotonic = staticmethod(lambda: len(plans))

        monkeypatch.setattr(coordinator, "time", Clock)
        async with Campaign(tmp_path, 1, 1, make_plan, executor) as series:
            await series.run_for(count)
        return {run.seed: run for run in series.runs}

    return lambda executor, count: asyncio.run(campaign(executor, count))


def raising(error, *seeds):
    def respond(seed):
        if seed in seeds:
            raise error

    return Scripted(respond)


def failing(seed, name="history.jsonl"):
    run = FinishedRun(seed=seed, command="", failed={"once": "a key is gone"})
    return {"run": run, "files": {name: zlib.compress(b"events")}}


def test_a_run_survives_three_deaths(run):
    deaths = [{"killed": "signal 9"}] * 3
    executor = Scripted(lambda seed: deaths.pop() if seed == 1 and deaths else None)

    runs = run(executor, 2)

    assert executor.seeds == [1, 1, 1, 1, 2]
    assert [one.failed for one in runs.values()] == [{}, {}]
    assert len({request.attempt for request in executor.requests}) == 5


@pytest.mark.parametrize("error, attempts", [(BrokenExecutor, 4), (KilledWorker, 2)])
def test_a_seed_that_always_kills_its_worker_is_reported(run, error, attempts):
    executor = raising(error, 2)

    runs = run(executor, 3)

    assert executor.seeds == [1, *[2] * attempts, None, 3]
    assert runs[2].failed["worker"].startswith("seed 2 killed its worker in every attempt")
    assert "--seed 2" in runs[2].command
    assert runs[1].failed == runs[3].failed == {}


def test_no_seed_is_blamed_for_workers_that_always_die(run):
    with pytest.raises(CampaignStopped, match="the workers die even without a run"):
        run(raising(BrokenExecutor, 1, None), 1)


@pytest.mark.parametrize(
    "executor, message",
    [
        (Scripted(lambda _: {"version": "that"}), f"on far: it has that, but .* has {VERSION}"),
        (raising(ModuleNotFoundError("no jepsen_lite"), 1), "refused a worker.*no jepsen_lite"),
        (raising(asyncio.CancelledError, 1), "the executor cancelled a run"),
        (Executor(), "the executor accepts no more runs"),
    ],
)
def test_a_campaign_stops_and_records_nothing_if_it_cannot_continue(run, executor, message):
    with pytest.raises(CampaignStopped, match=message):
        run(executor, 1)

    assert list(run(Scripted(lambda _: None), 1)) == [1]


def test_resuming_runs_the_seeds_that_were_left_out(run, tmp_path):
    run(Scripted(lambda _: None), 4)
    lines = (tmp_path / coordinator.FILE).read_text().splitlines(keepends=True)
    (tmp_path / coordinator.FILE).write_text(lines[3] + lines[1])

    assert list(run(Scripted(lambda _: None), 3)) == [4, 2, 1, 3, 5]


def test_only_the_first_folder_of_a_failure_is_requested_and_kept(run, tmp_path):
    executor = Scripted(failing)

    run(executor, 2)

    assert [request.known_failures for request in executor.requests] == [set(), {"once"}]
    assert (tmp_path / "1" / "history.jsonl").read_bytes() == b"events"
    assert not (tmp_path / "2").exists()


def test_a_folder_that_cannot_be_kept_does_not_hide_the_failure(run, tmp_path):
    runs = run(Scripted(lambda seed: failing(seed, "../outside")), 1)

    assert runs[1].failed.keys() == {"once", "harness"}
    assert not (tmp_path / "outside").exists()


def test_a_folder_is_unpacked_as_it_was_packed(tmp_path):
    (tmp_path / "sent" / "n1").mkdir(parents=True)
    (tmp_path / "sent" / "n1" / "log").write_bytes(b"\0started\n")
    (tmp_path / "sent" / "link").symlink_to("n1/log")

    unpack(pack(tmp_path / "sent"), tmp_path / "kept")

    assert [path.name for path in (tmp_path / "kept").rglob("*")] == ["n1", "log"]
    assert (tmp_path / "kept" / "n1" / "log").read_bytes() == b"\0started\n"


@pytest.mark.parametrize("name", ["../x", "a/../../x", "{}/x", "", ".", "a\0b"])
def test_no_file_is_unpacked_outside_its_folder(tmp_path, name):
    files = dict.fromkeys(["fine", name.format(tmp_path)], zlib.compress(b""))

    with pytest.raises(ValueError, match=r"outside|null"):
        unpack(files, tmp_path / "kept")

    assert not list(tmp_path.iterdir())
