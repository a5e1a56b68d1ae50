"""Callers, changes and faults meet without harm, and each check catches a planted bug."""

from collections import Counter
from contextlib import closing
from functools import partial

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Meeting
from tests.support.planted import first_in_ci
from tests.verification.search import adapters
from tests.verification.search.table import Search
from tests.verification.search.worker import Worker
from tests.verification.service_simulator import excuses, plans, presets, variations
from tests.verification.service_simulator.environments import Environment
from tests.verification.service_simulator.excuses import EXCUSES
from tests.verification.service_simulator.plans import Fault, Plan, Step, shrink
from tests.verification.service_simulator.public_methods import METHODS
from tests.verification.service_simulator.scenes import SCENES

pytestmark = pytest.mark.timeout(600)  # they compute, beside other tests

NOT_CALLED = {"SyncClient.lock": "it renews in a second thread; see `client_processes.py`"}
"""The blocking nodes are left out as a whole, because they run their event loop in a thread."""


def results(preset, seeds, **options):
    with closing(Worker(Search(preset, "", partial(adapters.service, preset)), options)) as worker:
        for seed in seeds:
            worker.connection.send(seed)
            yield worker.connection.recv()[0]


@pytest.mark.parametrize(
    "preset, seeds",
    [
        ("everything", [24008]),
        pytest.param("scenes", range(len(SCENES)), marks=pytest.mark.long),
    ],
)
def test_every_promise_holds_while_changes_meet_faults(preset, seeds):
    ran = list(results(preset, seeds))

    assert [(one.description, one.failures) for one in ran if one.failures] == []
    assert any(one.counts["changes"] and one.counts["faults"] for one in ran)
    assert {excuse.label for excuse in EXCUSES} <= ran[0].counts.keys()  # also those that are zero


@pytest.mark.long
def test_every_public_method_is_in_a_workload():
    tours = [seed for seed, (row, _) in enumerate(presets.CELLS) if row == presets.TOUR]
    called = {name for one in results("changes", tours) for name in one.counts}

    assert {name for name in METHODS if f"method: {name}" not in called} == set(NOT_CALLED)


@pytest.mark.full
def test_random_plans_have_every_caller_event_and_size():
    drawn = [presets.everything(seed) for seed in range(600)]
    steps = [step for plan in drawn for step in plan.steps]
    calls = {
        *plans.calls(Environment(), plans.SITES),
        *plans.calls(Environment(has_class=True), plans.SITES),
    }

    assert {one for plan in drawn for one in plan.callers} == {
        *calls,
        *plans.PROGRAMS,
        *plans.LEADING,
        "outrun",
        "evictions",
        "cut_off_reads",
    }
    assert {one.kind for plan in drawn for one in plan.faults} == {*plans.FAULTS, "slow_commands"}
    aimed = {step.change for step in steps if step.aimed}
    assert aimed == {*presets.CHANGES, *plans.UNUSUAL, "combine"}
    assert {plan.environment.voters for plan in drawn} == {1, 2, 3, 4, 5}


@pytest.mark.long
def test_scenes_reach_their_situations_and_pass():
    situations = {
        "a leader loses the entries that add a node": "fault aimed at: final",
        "a snapshot breaks on long links": "snapshot: resumed",
        "two members leave at once": "change: several leave at once",
    }
    ran = list(results("scenes", map(list(SCENES).index, situations)))

    assert [(one.description, one.failures) for one in ran if one.failures] == []
    for one, situation in zip(ran, situations.values(), strict=True):
        assert one.counts[situation]


@pytest.mark.full
@pytest.mark.parametrize(
    "scene, situation",
    [
        ("leaders halt in the periodic task", "leadership: a task group wrapped the last error"),
        ("pages are read between flushes", "page: continues after a deleted key"),
        ("a distant voter is outrun and asked to lead", "excuse: successors_need_a_snapshot"),
        ("only a distant voter stays", "excuse: voter_needs_a_snapshot"),
        (
            "one follower replaces its forgotten connections",
            "excuse: only_some_members_hear_the_leader",
        ),
        ("an older edition is asked to lead", excuses.older_edition_hands_over.label),
    ],
)
def test_a_rare_but_correct_result_is_accepted(scene, situation):
    seeds = range(list(SCENES).index(scene), 60 * len(SCENES), len(SCENES))

    with closing(results("scenes", seeds)) as ran:
        first = next(one for one in ran if one.failures or one.counts[situation])

    assert not first.failures, first.description


def test_no_variation_takes_a_fault_away():
    def faults(plan):
        return Counter([*plan.faults, *(one for step in plan.steps for one in step.aimed)])

    for seed in range(100):
        plan = presets.everything(seed)
        for vary in variations.ALL:
            assert faults(vary(plan)) >= faults(plan)


def is_of_batches(_bug, check):
    return "node draw" in SCENES[check.scene].callers


@pytest.mark.long
@pytest.mark.parametrize(
    "bug, check", first_in_ci(select(Meeting), per=is_of_batches, name=lambda bug, _: bug.name)
)
def test_a_planted_bug_is_caught(bug, check):
    seeds = range(list(SCENES).index(check.scene), 10 * len(SCENES), len(SCENES))

    with closing(results("scenes", seeds, bug=bug.name, check=check.name)) as ran:
        assert any(check.name in one.failures for one in ran)


def test_shrinking_keeps_only_the_callers_and_events_that_a_failure_needs():
    kill, freeze = Fault("kill", "leader", 0, 1), Fault("freeze", "leader", 0, 1)
    steps = Step("add"), Step("stop", aimed=(kill, freeze)), Step("start")
    plan = Plan(0, Environment(), ("locks", "flood", "node set"), steps, (kill, freeze))

    def fails(one):
        is_aimed = any(freeze in step.aimed for step in one.steps)
        return is_aimed and "flood" in one.callers and kill in one.faults

    needed = ("flood",), (Step("stop", aimed=(freeze,)),), (kill,)
    assert shrink(plan, fails) == Plan(0, Environment(), *needed)
