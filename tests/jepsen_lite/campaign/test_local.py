"""Campaigns on this machine: in the default process pool, and in threads."""

import asyncio
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from jepsen_lite.campaign import Campaign, plan_for_seed, version
from jepsen_lite.cli.campaign import _connect
from jepsen_lite.support.exits import UsageError
from tests.jepsen_lite.campaign import processes
from tests.jepsen_lite.campaign.processes import ENDLESS, PLANT, SHORT, campaign, runs_of


@pytest.mark.full
def test_a_pool_that_loses_a_process_gives_the_same_results_as_threads(tmp_path):
    async def in_a_thread():
        make_plan = partial(plan_for_seed, faults_seconds=1, plant=PLANT, values=True)
        with ThreadPoolExecutor(1) as threads:
            async with Campaign(tmp_path / "threads", 1, 1, make_plan, threads) as series:
                await series.run_for(0.1)
        return series.runs[0]

    killer = processes.killer(tmp_path / "killer", once=True)
    with campaign(tmp_path, *SHORT, **killer) as client:
        output = client.communicate()

    assert client.returncode == 1, output
    assert (tmp_path / "killer" / "sitecustomize.py.killed").exists()
    assert runs_of(tmp_path)[1].failed == asyncio.run(in_a_thread()).failed
    one, other = (tmp_path / name / "1" / "history.jsonl" for name in ("results", "threads"))
    assert one.read_bytes() == other.read_bytes()


@pytest.mark.full
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_nothing_outlives_a_campaign(tmp_path, number):
    with campaign(tmp_path, *ENDLESS) as client:
        processes.wait_for_a_simulation(tmp_path)
        children = processes.descendants(client)
        (os.killpg if number == signal.SIGINT else os.kill)(client.pid, number)
        processes.assert_they_exit(children)
        _, errors = client.communicate()

    assert not processes.run_folders(tmp_path)
    assert not runs_of(tmp_path)
    if number == signal.SIGINT:
        assert (client.returncode, errors) == (130, "jepsen-lite: interrupted\n")


@pytest.mark.long
def test_a_simulation_stops_when_its_worker_is_killed(tmp_path):
    program = (
        "import jepsen_lite.campaign as c, jepsen_lite.support.folders as f\n"
        "from jepsen_lite.targets.huffleraft.simulation.subprocesses import ForkServer\n"
        "plan = c.plan_for_seed(1, 3600)\n"
        "ForkServer(plan).run(plan, f.new_temporary_folder('campaign'), lambda: False)"
    )
    with processes.started(tmp_path, "-c", program) as worker:
        processes.wait_for_a_simulation(tmp_path)
        children = processes.descendants(worker)
        worker.kill()
        processes.assert_they_exit(children)

    assert not processes.run_folders(tmp_path)


def test_the_version_covers_the_source_and_the_replicated_class(tmp_path, monkeypatch):
    monkeypatch.setattr(version, "_PACKAGES", (tmp_path / "package",))
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "package").mkdir()
    versions = set()
    for name in ("versioned_class.py", "package/module.py"):
        for number in (1, 2):
            (tmp_path / name).write_text(f"class Class:\n    number = {number}\n")
            versions.add(version.read_version("versioned_class:Class"))

    assert len(versions) == 4
    assert version.read_version("nowhere:Class").endswith(" without nowhere:Class")


def test_a_scheduler_needs_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "distributed", None)

    with pytest.raises(UsageError, match=r"install .*distributed$"):
        _connect("tcp://127.0.0.1:1", 1, None)
