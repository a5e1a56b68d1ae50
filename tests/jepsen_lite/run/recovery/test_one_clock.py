"""The rule in recovery.md predicts the verdicts of generated services, in virtual time."""

from math import inf
from random import Random

import pytest

from jepsen_lite.report.summary import report_run
from tests.jepsen_lite.run.recovery.service import WAIT, outcome
from tests.jepsen_lite.run.recovery.test_suspicions import Sharing
from tests.jepsen_lite.run.virtual import now, run_virtually

long = pytest.mark.long


def predicted(waits, *, thorough):
    """Return the verdict for a system that works as before after that many waits."""
    return "true" if waits < 1 else "false" if thorough and waits > 2 else "unknown"


def in_stages(away, unreliable, share=0.5):
    """Each node is *away* for some waits, and then fails a *share* until it is not *unreliable*."""

    def after(call):
        waits = call.age / WAIT
        is_failing = waits < unreliable and call.number * 0.618 % 1 < share
        return (waits < away[call.node] or is_failing) and OSError("HTTP 500")

    return after


@pytest.mark.full
@long
@pytest.mark.parametrize("seed", range(24))
def test_only_the_time_until_everything_works_decides(tmp_path, seed):
    rolls = Random(seed)
    end, thorough = [0.5, 0.95, 1.3, 1.8, 2.4, inf][seed % 6], rolls.random() < 0.7
    times = [end, *(rolls.uniform(0, min(end, 1.6)) for _ in range(2))]
    first, second, unreliable = rolls.sample(times, 3)
    after = in_stages({"n2": first, "n3": second}, unreliable, rolls.choice([0.4, 0.7]))
    schedule = f"{rolls.choice(['kill', 'outage'])} db for=1; recover {rolls.choice([0, 3])}"

    run = outcome(tmp_path, after, schedule=schedule, thorough=thorough, rate=40)

    assert run.word == predicted(end, thorough=thorough), (times, run.results.headline)


def test_the_first_write_the_last_node_and_the_last_failure_share_one_wait(tmp_path):
    assert outcome(tmp_path, in_stages({"n2": 0.5, "n3": 0.9}, 1.5), rate=20).word == "unknown"


@long
def test_a_lucky_series_does_not_start_the_clock_again(tmp_path):
    def after(call):
        return (call.age < 5 or (6.5 < call.age < 14 and call.number % 2)) and OSError()

    assert outcome(tmp_path, after, schedule="kill db; recover 8").word == "unknown"


@pytest.mark.parametrize("waits", [0.9, pytest.param(1.5, marks=long)])
def test_the_wait_for_the_workers_begins_when_their_broker_is_back(tmp_path, waits):
    class SlowBroker(Sharing):
        async def submit(self, job):
            if self.began + 1 < self.started_at > now() - 0.8 * self.recovery_seconds:
                raise ConnectionError
            await super().submit(job)

    target = SlowBroker((0.8 + waits) * Sharing.recovery_seconds)
    results = run_virtually(target, tmp_path, "kill broker for=1")
    assert results.valid.value == predicted(waits, thorough=False), results.headline


@long
@pytest.mark.parametrize("waits", [0.9, 1.5])
def test_the_clock_starts_again_after_the_operator(tmp_path, waits):
    async def intervene(_nodes): ...

    after = in_stages(dict.fromkeys(("n2", "n3"), 0.5 + waits), 0)
    run = outcome(tmp_path, after, intervene=intervene, intervene_seconds=WAIT / 2)
    assert run.word == predicted(waits, thorough=True), run.results.headline


def failing(share):
    return lambda call: call.roll < share(call.age / WAIT) and OSError("HTTP 503")


@pytest.mark.parametrize(
    "share, thorough",
    [
        pytest.param(lambda waits: 1 - waits / 3, True, id="steadily"),
        pytest.param(lambda waits: 1 - waits / 3, False, id="not thorough", marks=long),
        pytest.param(lambda waits: 1 - waits / 6, True, id="slowly", marks=long),
        pytest.param(lambda waits: 0.4**waits, True, id="ever more slowly", marks=long),
        pytest.param(lambda waits: 1.9 - waits * 0.8, True, id="after a pause", marks=long),
    ],
)
def test_a_service_that_is_still_improving_is_late(tmp_path, share, thorough):
    run = outcome(tmp_path, failing(share), thorough=thorough, rate=60)
    assert run.word == "unknown", run.results.headline
    assert "were falling, from " in report_run(tmp_path)


@long
@pytest.mark.parametrize("level_from", [0.5, 0.8])
def test_a_service_that_has_stopped_improving_is_broken(tmp_path, level_from):
    """A fall that ends only at the deadline may get the benefit of the doubt."""

    def after(call):
        return (
            call.number * 0.618 % 1 < max(0.4, 1 - 0.6 * call.age / WAIT / level_from) and OSError()
        )

    assert outcome(tmp_path, after, rate=100).word == "false"
    assert "falling" not in report_run(tmp_path)
