"""Campaigns on a real Dask scheduler and workers, with separate working folders (`make dask`)."""

import json
import shutil
import socket
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

import pytest

import jepsen_lite
from tests.jepsen_lite.campaign import processes
from tests.jepsen_lite.campaign.processes import ENDLESS, SHORT, campaign, runs_of

pytestmark = [
    pytest.mark.full,
    pytest.mark.timeout(400),
    pytest.mark.skipif(
        find_spec("distributed") is None,
        reason="the dask extra is not installed",
    ),
]

# Dask serves HTTP even without a dashboard, on every interface unless it is given an address.
ON_LOOPBACK = ("--host=127.0.0.1", "--no-dashboard", "--dashboard-address=127.0.0.1:0")
SETTINGS = {
    "DASK_LOGGING__DISTRIBUTED": "error",
    "DASK_DISTRIBUTED__WORKER__PROFILE__ENABLED": "False",
    "DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT": "120s",
}


@pytest.fixture(scope="module")
def scheduler(tmp_path_factory):
    folder = tmp_path_factory.mktemp("scheduler")
    file = folder / "scheduler.json"
    command = ("-m", "distributed.cli.dask_scheduler", "--port=0", f"--scheduler-file={file}")
    with processes.started(folder, *command, *ON_LOOPBACK, **SETTINGS):
        processes.wait_until(lambda: file.exists() and file.read_text().endswith("}"))
        yield json.loads(file.read_text())["address"]


@contextmanager
def worker(folder, scheduler, **variables):
    command = ("-m", "distributed.cli.dask_worker", scheduler, "--nthreads=1", "--no-nanny")
    with processes.started(folder, *command, *ON_LOOPBACK, **SETTINGS, **variables) as process:
        yield process


def on_cluster(folder, scheduler, *options, **variables):
    return campaign(folder, f"--scheduler={scheduler}", *options, **SETTINGS | variables)


def test_a_campaign_waits_for_a_worker_and_then_gives_up(scheduler, monkeypatch):
    from jepsen_lite.campaign import CampaignStopped, dask_cluster  # noqa: PLC0415

    notices = []
    cluster = dask_cluster.DaskCluster(scheduler, 3600, None, notices.append)
    try:
        processes.wait_until(lambda: cluster.jobs() == 0)
        cluster._timeout = 0
        assert cluster.jobs() == 0
        cluster._end = 0
        with pytest.raises(CampaignStopped, match="has no workers"):
            cluster.jobs()
    finally:
        cluster.close()

    assert notices == [f"waiting for a worker to join the cluster at {scheduler}"]


def test_a_cluster_that_loses_a_worker_gives_the_same_results_as_a_local_campaign(
    tmp_path, scheduler
):
    local, remote = tmp_path / "local", tmp_path / "remote"
    killer = processes.killer(tmp_path / "killer", once=True)
    with on_cluster(remote, scheduler, *SHORT) as client:
        with worker(tmp_path / "doomed", scheduler, **killer) as doomed:
            assert doomed.wait() == -9
        with worker(tmp_path / "late", scheduler, PYTHONHASHSEED="6640"):
            output = client.communicate()
    with campaign(local, *SHORT) as alone:
        alone.communicate()

    assert client.returncode == alone.returncode == 1, output
    assert runs_of(remote)[1].failed == runs_of(local)[1].failed
    assert runs_of(remote)[1].history_sha256 == runs_of(local)[1].history_sha256
    for name in ("history.jsonl", "faults.jsonl", "nodes/n1/log"):
        one, other = (folder / "results" / "1" / name for folder in (local, remote))
        assert one.read_bytes() == other.read_bytes()


def test_a_worker_that_joins_with_other_code_is_refused_and_the_other_stops(tmp_path, scheduler):
    good, other = tmp_path / "good", tmp_path / "other"
    shutil.copytree(Path(jepsen_lite.__file__).parent, other / "jepsen_lite")
    with (other / "jepsen_lite" / "support" / "randomness.py").open("a") as file:
        file.write("# changed\n")
    with worker(good, scheduler) as first, on_cluster(tmp_path, scheduler, *ENDLESS) as client:
        processes.wait_for_a_simulation(good)
        simulation = processes.descendants(first)
        with worker(other, scheduler):
            _, errors = client.communicate()
        processes.assert_they_exit(simulation)

        assert client.returncode == 254
        assert f"refused a worker on {socket.gethostname()}: it has huffleraft " in errors
        assert "Traceback" not in errors
        assert not runs_of(tmp_path)

        # The same worker then serves a client that is killed.
        processes.wait_until(lambda: not processes.run_folders(good))
        with on_cluster(tmp_path, scheduler, *ENDLESS, "--jobs=1") as killed:
            processes.wait_for_a_simulation(good)
            simulation = processes.descendants(first)
            killed.kill()
        processes.assert_they_exit(simulation)
        processes.wait_until(lambda: not processes.run_folders(good))
        assert first.poll() is None


def test_a_target_runs_only_on_a_worker_that_has_its_file(tmp_path, scheduler):
    remote = tmp_path / "remote"
    options = (f"--scheduler={scheduler}", "--option=durable=no", "--seeds=1", "--time-limit=1")
    with worker(remote, scheduler) as process:
        with processes.toy_campaign(tmp_path, *options, **SETTINGS) as client:
            assert "it cannot read mine.py" in client.communicate()[1]
        assert client.returncode == 254

        processes.write_toy(remote)
        with processes.toy_campaign(tmp_path, *options, **SETTINGS) as client:
            assert "failed in 1 of 1 run: set/stale" in client.communicate()[0]
        assert (tmp_path / "results" / "1" / "report.html").exists()

        endless = ("--folder=endless", "--time-limit=3600")
        with processes.toy_campaign(tmp_path, *options, *endless, **SETTINGS) as client:
            nodes = processes.wait_for_nodes(process)
            client.kill()
        processes.assert_they_exit(nodes)
        processes.wait_until(lambda: not processes.run_folders(remote))


def test_an_unreachable_scheduler_is_one_line(tmp_path):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # reserve a port that refuses connections
        address = f"tcp://127.0.0.1:{unused.getsockname()[1]}"
        brief = {"DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT": "200ms"}
        with on_cluster(tmp_path, address, **brief) as client:
            _, errors = client.communicate()

    assert client.returncode == 254
    assert errors.startswith(f"jepsen-lite: cannot connect to a scheduler at '{address}'")
    assert errors.count("\n") == 1
    assert not (tmp_path / "results").exists()
