"""The table of verdicts in recovery.md, from observations to the verdict of a whole run."""

from dataclasses import replace

import pytest
from msgspec.structs import replace as replace_fields

from jepsen_lite.outcome.gaps import GapEffect, with_effect
from jepsen_lite.run.recovery.ending import with_recovery
from jepsen_lite.run.recovery.further_clusters import needs_control
from jepsen_lite.run.recovery.judgement import ends_faults, gets_second_wait, judge
from jepsen_lite.run.recovery.observations import (
    AfterStop,
    Control,
    FinalReads,
    GateWait,
    HiddenWork,
    Observations,
    OtherCauses,
    Repetition,
    UnderLoad,
    Unready,
    Unseen,
    WithoutLoad,
)
from jepsen_lite.run.recovery.problem import Lack, Problem, State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.statistics.samples import Result, Sample
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import NoRecovery, RunEnd, Suspicion, Symptom, write_ending
from jepsen_lite.workload.clients.request import Request
from tests.jepsen_lite.run.virtual import Virtual, run_virtually

PLAIN = Settings(10)
THOROUGH = Settings(10, thorough=True, has_control=True)
EXPECTED = replace(THOROUGH, expected_failures=("no-rejoin",))

NO_WRITES = Problem(State.BROKEN, "no write succeeded", Lack.WRITES)
ABSENT_NODE = Problem(State.BROKEN, "n1 is not ready", Lack.NODES, ("n1",), are_to_blame=True)
IDLE_WORKER = Problem(State.BROKEN, "n2 is idle", Lack.WORK, ("n2",), symptom=Symptom.WORKER)
LOST_JOBS = Problem(State.LATE, "2 jobs were not finished", Lack.WORK)

READY = WithoutLoad(healed_ns=1, settled_ns=1)
UNREADY = WithoutLoad(healed_ns=1, unready=Unready("n1 is not ready", ("n1",)))
REFUSES_PROBES = WithoutLoad(
    healed_ns=1,
    unready=Unready("requests still failed", ("n1",), are_to_blame=False),
)
UNREADABLE_KEY = FinalReads(after_second_wait=Suspicion(Symptom.DATA, "the read kept failing"))
LOST_FAILOVER = AfterStop(lost_failover="no other node took over")


def requests(result, fails=lambda number: number % 2):
    """Return 300 writes to n1 over ten seconds. Those that *fails* selects end with *result*."""
    refusal = result is Result.NEW_REFUSAL
    error = "Refused: sold out" if refusal else "HTTP 500"
    samples = []
    for number in range(300):
        time_ns, request = number * 33_000_000, Request("write")
        if fails(number):
            samples.append(Sample(time_ns, time_ns, request, result, error, False, refusal))
        else:
            samples.append(Sample(time_ns, time_ns, request, Result.SERVED, "", is_write=True))
    return {"n1": samples}


def gate(**facts):
    return GateWait(**{"when": "at the end", "had_second_wait": True} | facts)


def still_missing(problem, **facts):
    return gate(before_second_wait=problem, after_second_wait=(problem,), **facts)


def shortfall(state, kind, samples, *, is_lasting=True):
    return gate(shortfalls=(Shortfall(state, is_lasting, kind, samples, samples),))


def seen(*gates, load=None, **stages):
    """Return the observations of a finished run, in which nothing but the arguments went wrong."""
    usual = {"without_load": READY, "final_reads": FinalReads(), "after_stop": AfterStop()}
    under_load = UnderLoad(gates=gates, healed_ns=1, **load or {})
    return Observations(under_load=under_load, **usual | stages)


def ending_of(observations, settings):
    ending = RunEnd(
        seed=1,
        nodes=("n1", "n2"),
        faults_seconds=1,
        faults_begin_ns=0,
        thorough=settings.thorough,
        expected_failures=settings.expected_failures,
    )
    return with_recovery(ending, observations, settings)


@pytest.fixture(scope="module")
def verdict(tmp_path_factory):
    """Return a function that gives a flawless run another ending, and applies all checks to it."""
    folder = tmp_path_factory.mktemp("run")
    run_virtually(Virtual(), folder, faults="none", time_limit=1)

    def verdict(observations, settings):
        write_ending(folder, replace_fields(ending_of(observations, settings), wants_faults=False))
        results = check_run(folder)
        is_narrowed = with_effect(results.gaps, GapEffect.NARROWS)
        return "in part" if results.valid.value == "true" and is_narrowed else results.valid.value

    return verdict


ERRORS = requests(Result.ERROR)
FALLING_ERRORS = requests(Result.ERROR, lambda number: number % 10 >= number // 30)
REFUSALS = requests(Result.NEW_REFUSAL)
MORE_REFUSALS = shortfall(State.BROKEN, Result.NEW_REFUSAL, REFUSALS)
HEALTHY = Control(samples=requests(Result.ERROR, lambda _: False), is_complete=True)
CUT_SHORT = replace(HEALTHY, is_complete=False)
SOLD_OUT = Control(samples=REFUSALS, is_complete=True)
LIMITED = Control(samples=ERRORS, is_complete=True)
FEW_ERRORS = shortfall(State.UNCLEAR, Result.FAILED, ERRORS)
MANY_ERRORS = seen(shortfall(State.BROKEN, Result.FAILED, ERRORS), load={"failing": ERRORS})
NO_RETURN = seen(load={"stop_problem": "no write", "no_recovery": NoRecovery(1, "no write")})

PASS = ("true", "true")
IN_PART = ("in part", "in part")
UNKNOWN = ("unknown", "unknown")
FINDING = ("unknown", "false")
"""The verdicts of a plain run and of a thorough one."""

TABLE = {
    "works in time": (seen(), PASS),
    "fails too few requests for a while": (
        seen(shortfall(State.UNCLEAR, Result.FAILED, ERRORS, is_lasting=False)),
        IN_PART,
    ),
    "keeps failing too few requests": (seen(FEW_ERRORS), UNKNOWN),
    "keeps failing too few, unlike the control": (seen(FEW_ERRORS, control=HEALTHY), UNKNOWN),
    "keeps failing too few, like the control": (seen(FEW_ERRORS, control=LIMITED), PASS),
    "does not show the work of a node": (
        seen(load={"hidden_work": HiddenWork({"n2": Unseen.ONLY_ERRORS})}),
        IN_PART,
    ),
    "falls behind with its jobs": (
        seen(load={"hidden_work": HiddenWork(has_fallen_behind=True)}),
        IN_PART,
    ),
    "fails requests, unlike the control": (replace(MANY_ERRORS, control=HEALTHY), FINDING),
    "fails requests, like the control": (replace(MANY_ERRORS, control=LIMITED), UNKNOWN),
    "accepts no writes, like a control that never finishes": (
        seen(still_missing(NO_WRITES), control=replace(CUT_SHORT, stopped_serving=True)),
        UNKNOWN,
    ),
    "does not return after a power loss": (replace(NO_RETURN, control=HEALTHY), ("false", "false")),
    "does not return after a power loss, like the control": (
        replace(NO_RETURN, control=replace(CUT_SHORT, stopped_serving=True)),
        UNKNOWN,
    ),
    "works in the second wait": (seen(gate(before_second_wait=NO_WRITES)), UNKNOWN),
    "had only one wait": (seen(gate(after_only_wait=(NO_WRITES,))), UNKNOWN),
    "is still improving": (seen(shortfall(State.BROKEN, Result.FAILED, FALLING_ERRORS)), UNKNOWN),
    "leaves some jobs unfinished": (seen(still_missing(LOST_JOBS)), UNKNOWN),
    "fails while a node is down": (seen(still_missing(NO_WRITES, nodes_stayed_up=False)), UNKNOWN),
    "is in a crash loop": (seen(without_load=replace(READY, crash_loop="n1 exits")), UNKNOWN),
    "crashes in the final reads": (seen(final_reads=FinalReads(crash_loop="n1 exits")), UNKNOWN),
    "accepts no writes": (seen(still_missing(NO_WRITES)), FINDING),
    "keeps failing requests": (seen(shortfall(State.BROKEN, Result.FAILED, ERRORS)), FINDING),
    "lacks a node under load": (seen(still_missing(ABSENT_NODE), without_load=UNREADY), FINDING),
    "lacks a node without load": (seen(without_load=UNREADY), FINDING),
    "lacks a node with a damaged disk": (
        seen(without_load=replace(UNREADY, other_causes=OtherCauses(damaged=frozenset({"n1"})))),
        UNKNOWN,
    ),
    "has a stuck worker": (
        seen(still_missing(LOST_JOBS), final_reads=FinalReads(stuck_workers=("n2",))),
        FINDING,
    ),
    "refuses more, without a control": (seen(MORE_REFUSALS), IN_PART),
    "refuses as much as the control": (seen(MORE_REFUSALS, control=SOLD_OUT), PASS),
    "refuses more than the control": (seen(MORE_REFUSALS, control=HEALTHY), FINDING),
    "refuses more than an incomplete control": (seen(MORE_REFUSALS, control=CUT_SHORT), IN_PART),
    "stops serving, unlike the control": (
        seen(without_load=REFUSES_PROBES, control=HEALTHY),
        FINDING,
    ),
    "stops serving, like the control": (
        seen(without_load=REFUSES_PROBES, control=replace(SOLD_OUT, stopped_serving=True)),
        UNKNOWN,
    ),
    "stops serving, with an incomplete control": (
        seen(without_load=REFUSES_PROBES, control=CUT_SHORT),
        UNKNOWN,
    ),
    "has an idle worker, without a repetition": (seen(still_missing(IDLE_WORKER)), UNKNOWN),
    "has an idle worker twice": (
        seen(still_missing(IDLE_WORKER), repetition=Repetition(symptom=Symptom.WORKER)),
        FINDING,
    ),
    "has an idle worker, and then another symptom": (
        seen(still_missing(IDLE_WORKER), repetition=Repetition(symptom=Symptom.DATA)),
        UNKNOWN,
    ),
    "has an idle worker twice, but also an exit": (
        seen(
            still_missing(IDLE_WORKER),
            repetition=Repetition(symptom=Symptom.WORKER, has_exits=True),
        ),
        UNKNOWN,
    ),
}


@pytest.mark.parametrize("row", TABLE)
def test_the_observations_lead_to_the_verdicts_of_the_table(verdict, row):
    observations, verdicts = TABLE[row]
    assert (verdict(observations, PLAIN), verdict(observations, THOROUGH)) == verdicts


@pytest.mark.parametrize("row", TABLE)
def test_a_target_that_expects_no_rejoin_gets_the_verdict_of_a_plain_run(verdict, row):
    observations, (plain, _) = TABLE[row]
    assert verdict(observations, EXPECTED) == plain


@pytest.mark.parametrize(
    "observations, symptom",
    [
        (seen(final_reads=UNREADABLE_KEY), Symptom.DATA),
        (seen(after_stop=LOST_FAILOVER), Symptom.FAILOVER),
        (seen(final_reads=UNREADABLE_KEY, after_stop=LOST_FAILOVER), Symptom.DATA),
        (seen(after_stop=replace(LOST_FAILOVER, other_causes=OtherCauses(has_exits=True))), None),
    ],
)
def test_the_first_suspicion_is_kept_unless_an_exit_explains_it(observations, symptom):
    suspicion = ending_of(observations, THOROUGH).suspicion
    assert (suspicion and suspicion.symptom) is symptom
    assert ending_of(observations, PLAIN).suspicion is None


@pytest.mark.parametrize("repetition", [None, Repetition()])
@pytest.mark.parametrize("stage", [{"after_stop": LOST_FAILOVER}, {"final_reads": UNREADABLE_KEY}])
def test_a_suspicion_that_is_not_confirmed_is_reported(verdict, stage, repetition):
    assert verdict(seen(repetition=repetition, **stage), THOROUGH) == "unknown"


@pytest.mark.parametrize("is_last", [False, True])
def test_a_lost_failover_is_confirmed_only_by_the_last_fault_of_the_repetition(is_last):
    repetition = Repetition(symptom=Symptom.FAILOVER, lost_last_failover=is_last)
    ending = ending_of(seen(after_stop=LOST_FAILOVER, repetition=repetition), THOROUGH)
    assert ending.suspicion.is_confirmed is is_last


def test_a_node_that_is_expected_to_stay_away_only_has_to_be_back_at_the_end(verdict):
    absence = still_missing(ABSENT_NODE)
    assert ends_faults(judge(absence, THOROUGH), THOROUGH)
    assert not ends_faults(judge(absence, EXPECTED), EXPECTED)
    assert verdict(seen(absence), EXPECTED) == "true"


@pytest.mark.parametrize(
    "problem, settings, has_exits, expected",
    [
        (NO_WRITES, THOROUGH, False, True),
        (NO_WRITES, PLAIN, False, False),
        (NO_WRITES, EXPECTED, False, False),
        (NO_WRITES, THOROUGH, True, False),
        (LOST_JOBS, THOROUGH, False, False),
        (Problem(State.UNCLEAR), PLAIN, False, True),
    ],
)
def test_only_an_unclear_problem_or_a_possible_finding_gets_a_second_wait(
    problem, settings, has_exits, expected
):
    assert gets_second_wait(problem, settings, has_exits=has_exits) is expected


@pytest.mark.parametrize(
    "observations, expected",
    [
        (seen(), False),
        (seen(MORE_REFUSALS), True),
        (seen(without_load=REFUSES_PROBES), True),
        (seen(FEW_ERRORS), True),
        (MANY_ERRORS, True),
        (seen(still_missing(NO_WRITES)), True),
        (seen(final_reads=UNREADABLE_KEY), True),
        (seen(still_missing(IDLE_WORKER)), False),
        (seen(MORE_REFUSALS, without_load=UNREADY), False),
    ],
)
def test_a_control_is_needed_only_if_the_verdict_rests_on_failed_requests(observations, expected):
    assert needs_control(ending_of(observations, THOROUGH), observations, THOROUGH) is expected
    assert not needs_control(ending_of(observations, PLAIN), observations, PLAIN)
