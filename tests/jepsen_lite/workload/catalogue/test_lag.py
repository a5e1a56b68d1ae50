"""Run every model that allows lag against every kind of late replica, in virtual time."""

import asyncio

import pytest

from jepsen_lite.checkers.registry import check_history, model_named, resolve_model
from jepsen_lite.history import History
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run_checks.convergence import allow_for_lag, is_certain_violation
from tests.jepsen_lite.workload.catalogue.histories import Op, final, in_sequence, run_checker
from tests.jepsen_lite.workload.catalogue.servers import METHODS, Correct
from tests.jepsen_lite.workload.catalogue.test_broken_servers import KINDS
from tests.jepsen_lite.workload.catalogue.virtual_runs import RELIABLE, InMemory, apply_load
from tests.support.virtual_time import InstantLoop

WAIT = 300

SPELLINGS = {
    **{name: (kind, kind.options) for name, kind in KINDS.items() if "two-steps" not in name},
    "counter-final-only": (KINDS["counter"], {"final_only": True}),
    "weak-list-append": (KINDS["list-append"], {"consistency": "serializable"}),
    "weak-rw-register": (KINDS["maelstrom-txn-rw-register"], {"consistency": "read-committed"}),
}
MAY_LAG = [
    name
    for name, (kind, options) in SPELLINGS.items()
    if resolve_model(kind.model, options).may_lag
]

# For each replica: the share of writes that is visible after a share of the wait, and the verdict.
REPLICAS = {
    "is up to date": (lambda _: 1, Verdict.TRUE),
    "catches up at the last moment": (lambda time: time >= 1, Verdict.TRUE),
    "is too slow": (lambda time: time / 2, Verdict.UNKNOWN),
    "is between two bursts": (lambda time: (time > 0.05) / 4 + (time > 0.5) / 4, Verdict.UNKNOWN),
    "never moves": (lambda _: 0.3, Verdict.FALSE),
    "stalls at a loss": (lambda time: min(time, 0.3), Verdict.FALSE),
}


class Late(Correct):
    """Serves the final reads from the first writes of *primary*, as many as *visible* returns."""

    def __init__(self, primary, visible, begin):
        super().__init__()
        self.visible, self.begin, self.applied = visible, begin, 0
        self.replay(primary.log[: primary.kept])
        self.writes = primary.log[primary.kept :]
        if primary.state.queue:  # A value that was dequeued must not come back.
            self.writes = [(0, "enqueue", [value]) for value, _ in primary.state.queue.values()]

    def handle(self, now, method, arguments):
        due = int(self.visible((now - self.begin) / WAIT) * len(self.writes))
        for write in self.writes[self.applied : due]:
            super().handle(*write)
        self.applied = due
        return super().handle(now, method, arguments)


async def read_from_late_replica(kind, options, visible):
    target = InMemory(Correct(), RELIABLE, METHODS, seed=0)
    load, recorder, events = await apply_load(kind, target, seed=0, outages=1)
    target.server = Late(target.server, visible, asyncio.get_running_loop().time())

    async def check():
        return check_history(History.of(events, model_named(kind.model)), kind.model, **options)

    watch = LagWatch(resolve_model(kind.model, options), check)
    await load.read_finally(recorder, WAIT, watch.is_behind)
    return await check(), watch


def run(coroutine):
    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(coroutine)


@pytest.mark.long
@pytest.mark.parametrize("replica", REPLICAS)
@pytest.mark.parametrize(
    "name",
    [name if name == "set" else pytest.param(name, marks=pytest.mark.long) for name in MAY_LAG],
)
def test_only_a_working_replica_that_has_stalled_is_a_violation(name, replica):
    (kind, options), (visible, verdict) = SPELLINGS[name], REPLICAS[replica]
    model = resolve_model(kind.model, options)

    plain, watch = run(read_from_late_replica(kind, options, visible))
    check = allow_for_lag(plain, model, watch.summary())

    assert check.valid is verdict, (check.message, watch.summary())
    assert round(watch.summary().waited_seconds) == (0 if replica == "is up to date" else WAIT)
    if verdict is Verdict.UNKNOWN:
        assert [gap.code for gap in check.gaps] == [GapCode.STILL_CONVERGING]
    if verdict is Verdict.FALSE:
        assert f"{WAIT} s" in check.message
        assert "recovery_seconds" in check.findings[0].explanation[-1]
        assert allow_for_lag(plain, model, watch.summary(["n2"])).valid is Verdict.UNKNOWN
    assert allow_for_lag(plain, model, None) == plain  # as in a run of an earlier release


async def watch_rounds(counts, kinds=("lost",)):
    """Return the last check, decision and summary, if *counts* were missing a second apart."""
    findings = tuple(Finding(kind, kind, ()) for kind in kinds)
    checks = []

    async def check():
        return checks[-1]

    watch = LagWatch(resolve_model("set", {}), check)
    for second, count in enumerate(counts):
        checks.append(Check("set", Verdict.FALSE, "", findings=findings, missing=count))
        is_behind = await watch.is_behind(second, frozenset({count}))
    return checks[-1], is_behind, watch.summary()


@pytest.mark.parametrize(
    "counts, is_shrinking",
    [
        pytest.param([9, 5, 9, 5, 9, 5, 9, 5], False, id="flaps between two losses"),
        pytest.param([1, 2, 3, 4, 5, 6, 7, 8], False, id="keeps losing"),
        pytest.param([9, 1, 8, 1, 7, 1, 6, 1], True, id="flaps and advances"),
        pytest.param([2, 2, 2, 9, 8, 7, 6, 5], True, id="fetches its copy again"),
    ],
)
def test_a_change_is_progress_only_if_it_is_new_and_not_a_further_loss(counts, is_shrinking):
    assert run(watch_rounds(counts))[2].is_shrinking is is_shrinking


def test_a_finding_that_lag_cannot_explain_ends_the_wait_and_comes_first():
    check, is_behind, summary = run(watch_rounds([9, 8], ("lost", "unexpected")))

    result = allow_for_lag(check, resolve_model("set", {}), summary)

    assert not is_behind
    assert [finding.kind for finding in result.findings] == ["unexpected", "lost"]


@pytest.mark.parametrize("early", range(-1, 5))
@pytest.mark.parametrize("last", range(-1, 5))
def test_lag_never_explains_a_count_that_the_adds_cannot_reach(early, last):
    operations = Op("add", 3), Op("read", None, early), final("n1", last)

    check = run_checker("g-counter", in_sequence(*operations))

    is_out_of_reach = not {early, last} <= {0, 1, 2, 3}
    assert is_certain_violation(check, resolve_model("g-counter", {})) is is_out_of_reach


@pytest.mark.parametrize("other", [5, 12])
def test_final_counts_are_said_to_agree_only_if_they_are_equal(other):
    adds = Op("add", 5), Op("add", 7, type="info")

    check = run_checker("g-counter", in_sequence(*adds, final("n1", 12), final("n2", other)))

    assert check.valid is (Verdict.TRUE if other == 12 else Verdict.UNKNOWN)
    assert ("agreed" in check.message) is (other == 12)


@pytest.mark.parametrize("polled, is_certain", [([], False), ([[1, 1]], True)])
def test_lag_explains_a_short_log_but_not_a_hole_in_it(polled, is_certain):
    sends = [Op("send", {"key": "k", "msg": offset}, offset) for offset in range(2)]
    poll = Op("poll", {"k": 0}, {"k": polled}, extra={"final": True})

    check = run_checker("kafka", in_sequence(*sends, poll))

    assert [finding.kind for finding in check.findings] == ["lost"]
    assert is_certain_violation(check, resolve_model("kafka", {})) is is_certain
