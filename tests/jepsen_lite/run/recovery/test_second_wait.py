"""A job that a gate has awaited in vain is not awaited again, in virtual time."""

import asyncio
from types import SimpleNamespace

import msgspec
import pytest

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.history import History
from jepsen_lite.nemeses.gate import WorkUnfinished
from jepsen_lite.run.recovery.workers.background import Background
from jepsen_lite.run.recovery.workers.lost_jobs import LostJobs
from jepsen_lite.run_checks.record import CatchUp
from jepsen_lite.workload.catalogue.jobs import Jobs
from jepsen_lite.workload.clients.request import Request
from tests.jepsen_lite.nemeses.model_queue import Behavior, ModelQueue
from tests.jepsen_lite.workload.catalogue.test_jobs import METHODS, Workers
from tests.jepsen_lite.workload.catalogue.virtual_runs import RELIABLE, InMemory, apply_load
from tests.support.virtual_time import InstantLoop


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", [("asyncio", {"loop_factory": InstantLoop})])
@pytest.mark.parametrize(
    "workers, event, waits_again, verdict",
    [
        ({"drops": {3}}, "", False, "false"),
        ({"keeps": {3}}, "", False, "false"),
        ({"drops": {3}}, "a crash", True, "false"),
        ({"drops": {3, -1}}, "a new job", True, "false"),
        ({"seconds": 12}, "", True, "unknown"),
    ],
)
async def test_only_jobs_that_have_had_their_time_get_no_second_wait(
    anyio_backend, tmp_path, workers, event, waits_again, verdict
):
    target = InMemory(Workers(**workers), RELIABLE, METHODS, 0)
    load, recorder, events = await apply_load(Jobs, target, 0, outages=0)
    cluster, now = ModelQueue(tmp_path, Behavior()), asyncio.get_running_loop().time
    background = Background(cluster, target, load)
    with pytest.raises(WorkUnfinished, match="not finished"):
        await background.drain()
    if event == "a crash":
        cluster.unexpected_ends.append(SimpleNamespace(node="n2"))
    if event == "a new job":
        await load.workload.perform(target.call, Request("submit", None, -1))
    begin = now()

    await load.read_finally(recorder, 30, is_futile=LostJobs(background).is_futile)

    assert now() - begin == pytest.approx(30 if waits_again else 6, abs=1)
    assert check_history(History.of(events, model_named("jobs")), "jobs").valid.value == verdict


@pytest.mark.parametrize("more, seconds", [("", 0), (', "earlier_seconds": 30.1', 30.1)])
def test_a_stored_wait_need_not_have_an_earlier_one(more, seconds):
    stored = '"waited_seconds": 6, "missing": [1], "progress_seconds": [], "is_shrinking": false'
    catch_up = msgspec.json.decode(f'{{{stored}, "not_working": []{more}}}', type=CatchUp)
    assert catch_up.earlier_seconds == seconds
