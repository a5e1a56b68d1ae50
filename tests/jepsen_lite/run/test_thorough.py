"""The parts of a thorough test, and the verdict that they add up to. No node is started."""

import os
import signal
import threading
from functools import partial
from itertools import count, product

import pytest

from jepsen_lite import RunResult, Target, TargetError, Verdict, run_target
from jepsen_lite.errors import FaultUnavailable, StartFailed
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.run.launch import new_run
from jepsen_lite.run.progress import Display
from jepsen_lite.run.thorough import Thorough
from jepsen_lite.workload.catalogue import EventualRegister, Queue, Register, Set, SetFull
from jepsen_lite.workload.choice import workloads_for
from tests.jepsen_lite.report.reading import fits_a_screen
from tests.jepsen_lite.run.toy.targets import Toy


class FakeRun:
    """A run that ends as its *words* say."""

    seed, gaps, warnings = 1, (), ()

    def __init__(self, name, words, others, kinds):
        self.name, self.words = name, words
        self.other_workloads = lambda: others
        self.kind_names = lambda: frozenset(kinds)
        self.obstacle = lambda: Gap(GapCode.DATA_ELSEWHERE, "") if "obstacle" in words else None
        self.has_started = lambda: "unstarted" not in words
        self.was_stopped = lambda: "stopped" in words

    def result(self, folder, display):
        words = self.words
        if words[0] in ERRORS:
            raise ERRORS[words[0]](words[0])
        if words[0] == "killed":
            os.kill(os.getpid(), signal.SIGKILL)
        while words[0] == "endless":
            threading.Event().wait(0.01)
        verdict = Verdict(words[0])
        gaps = [word.split(":") for word in words if ":" in word]
        return RunResult(
            gaps=tuple(Gap(GapCode(code), subject) for code, subject in gaps),
            verdict=verdict,
            checks=(Check("recovery" if "stuck" in words else "faults", verdict, ""),),
            findings=(Finding("no-recovery", "", ()),) * ("down" in words),
            seed=1,
            folder=folder,
            headline=self.name,
            summary=self.name,
            repeat=f"at most {self.faults_seconds_max:.0f} s",
        )


ERRORS = {
    "mistake": TargetError,
    "unavailable": FaultUnavailable,
    "busy": StartFailed,
    "unpicklable": type("Local", (Exception,), {}),
}


@pytest.fixture
def thorough(tmp_path, monkeypatch):
    """Return a function that performs a test whose parts end as the given words say.

    Each part takes 100 seconds.
    """
    monkeypatch.setattr("jepsen_lite.run.thorough.tally.beyond_the_machine", lambda *_: {})
    numbers = count()

    def thorough(endings, others=(), *, kinds=(), jobs=1, say=lambda _: None, leader=False, **more):
        remaining, runs = list(endings), []
        for module in ("coordinator", "status"):
            clock = f"jepsen_lite.run.thorough.{module}.monotonic"
            monkeypatch.setattr(clock, lambda: -100 * len(remaining))

        def new_run(workload, faults, only_kinds=(), faults_seconds_max=0, **_):
            runs.append(FakeRun(f"{workload or 'register'} {faults or 'usual'}", [], others, kinds))
            runs[-1].name += " reduced" * bool(only_kinds)
            runs[-1].faults_seconds_max = faults_seconds_max
            return runs[-1]

        def new_folder(seed):
            runs[-1].words += remaining.pop(0).split()
            (folder := tmp_path / str(next(numbers))).mkdir()
            return folder

        given = {"workload": None, "faults": None, "network": None, "time_limit": 20}
        given["nodes"], target = None, Target()
        vars(target).update({"leader": None} if leader else {})
        create = partial(new_run, **given | {"keep_going": False, "fail_on_gaps": False} | more)
        hooks = {"new_folder": new_folder, "perform": FakeRun.result, "display": Display(say)}
        return Thorough(target, create, create(), jobs=jobs, **hooks).run()

    return thorough


def names(result):
    return [one.headline for one in result.parts]


def subjects(result, code):
    return [gap.subject for gap in result.gaps if gap.code == code]


def test_the_worst_part_decides_and_a_false_one_is_the_last(thorough):
    order = ("false", "unknown", "true")
    for endings, keep_going in product(product(order, repeat=3), (False, True)):
        result = thorough(endings, keep_going=keep_going)
        assert result.verdict.value == min(endings, key=order.index)
        ends_early = "false" in endings and not keep_going
        assert len(result.parts) == (endings.index("false") + 1 if ends_early else 3)


def test_a_pass_of_many_parts_fits_a_screen_and_verbose_lists_them(thorough):
    result = thorough(["true"] * 15, ["set", "bank", "queue", "lock"])

    assert fits_a_screen(result.summary), result
    assert 'bank passed "main faults", "power-loss" and "clock-jump".' in result.summary
    assert "the time limit is too short" in result.summary
    assert "--seed 1.\nreport: file://" in result.summary
    assert all(f" {part.folder}/report.html" in result.verbose_summary for part in result.parts)


def test_the_summary_names_each_part_that_did_not_pass(thorough):
    result = thorough(["true", "unknown", "false"])

    assert result.summary.splitlines()[1:-1] == [
        f'part "register, power-loss": unknown, see {result.parts[1].folder}/report.html',
        'part "register, clock-jump": false, as shown above',
    ]


def test_further_workloads_get_the_main_faults_of_each_group(thorough):
    result = thorough(["true"] * 6, ["set"], fail_on_gaps=True)
    assert result.passed
    assert [name for name in names(result) if "reduced" in name] == [
        f"set {faults} reduced" for faults in ("usual", "power-loss", "clock-jump")
    ]
    assert subjects(result, "sampled") == ["set"]


def test_every_workload_gets_all_faults_that_the_user_named(thorough):
    assert names(thorough(["true"] * 6, ["set"], faults="all"))[:2] == ["register all", "set all"]


def test_no_group_of_faults_is_reduced_to_nothing_and_own_faults_stay():
    class Jamming(Toy):
        def extra_faults(self):
            return {"jam": print}

    run = new_run(Jamming, faults="all,one-way", only_kinds={"crash"})
    assert run.kind_names() == {"crash", "jam", "one-way-in", "one-way-out"}


@pytest.mark.parametrize(
    "ending", ["unavailable unstarted", "unknown obstacle", "mistake unstarted"]
)
def test_a_fault_that_is_not_possible_is_named(thorough, ending):
    result = thorough(["true", ending, "true"])
    assert result.passed
    first, *_, row, _, last = str(result).splitlines()
    assert "passed in part" in first
    assert row.startswith("gap: power-loss: ")
    assert last.startswith("verdict: true, passed in part")
    assert thorough(["true", ending, "true"], fail_on_gaps=True).verdict is Verdict.UNKNOWN


def test_a_fault_that_only_one_workload_does_not_allow_is_named_with_it(thorough):
    result = thorough([*["true"] * 5, "unknown obstacle"], ["set"])
    assert result.gaps[0].subject == "clock-jump with set"


def test_the_parts_fill_each_others_gaps_but_keep_their_own(thorough):
    usual = "true not-selected:power-loss not-selected:disk"
    result = thorough([usual, "true not-selected:kill out-of-reach:mmap", "true no-failover:x"])

    assert [gap.subject for gap in result.gaps] == ["mmap", "disk", "every-message with register"]


@pytest.mark.parametrize(
    "endings",
    [
        ["true stopped"],
        ["true", "unknown obstacle stopped"],
        ["true", "false obstacle"],
        ["true", "unknown obstacle stuck", "true"],
        ["unknown obstacle", "true", "true"],
    ],
)
def test_nothing_else_is_excused(thorough, endings):
    assert not thorough(endings).passed


@pytest.mark.parametrize(
    "endings, verdict",
    [
        (["unknown", "true", "true", "true"], "true"),
        (["true", "true", "unknown", "true"], "unknown"),
        (["unknown stuck", "true", "true", "true"], "unknown"),
        (["unknown stopped"], "unknown"),
        (["unknown", "unknown obstacle stopped"], "unknown"),
        (["false"], "false"),
    ],
)
def test_a_first_look_counts_only_against_the_system(thorough, endings, verdict):
    result = thorough(endings, kinds=("isolate-one", "churn"), time_limit=60)
    assert result.verdict.value == verdict


REQUEST_FAULTS = ("lost-response", "kill-mid-request")


@pytest.mark.parametrize(
    "change",
    [
        {},
        {"time_limit": 10},
        {"network": "namespaces"},
        {"kinds": ["lost-response"]},
    ],
)
def test_each_workload_gets_a_sweep_if_the_time_the_network_and_the_faults_allow(thorough, change):
    result = thorough(["true"] * 8, ["set"], **{"kinds": REQUEST_FAULTS, "time_limit": 60} | change)
    assert sum("every-message" in name for name in names(result)) == (0 if change else 2)
    assert ("every-message with set" in subjects(result, "not-selected")) == bool(change)


def test_the_short_parts_come_before_the_long_ones(thorough):
    result = thorough(["true"] * 9, ["set"], kinds=(*REQUEST_FAULTS, "churn"), time_limit=60)
    assert names(result)[:5] == [
        "set usual reduced",
        "register power-loss",
        "set power-loss reduced",
        "register usual",
        "register every-message",
    ]


@pytest.mark.parametrize(
    "change", [{}, {"leader": False}, {"nodes": 2}, {"kinds": ["freeze"]}, {"time_limit": 10}]
)
def test_nodes_are_reelected_only_if_the_usual_faults_change_a_known_leader(thorough, change):
    given = {"leader": True, "kinds": ("freeze", "churn"), "time_limit": 60} | change
    assert ("register reelection" in names(thorough(["true"] * 4, **given))) == (not change)


@pytest.mark.parametrize("kind", ["crash", "kill-one"])
def test_nodes_restart_in_the_past_only_if_the_usual_faults_restart_them_all(thorough, kind):
    parts = names(thorough(["true"] * 4, kinds=[kind]))
    assert ("register restart-in-the-past" in parts) == (kind == "crash")


def test_a_sweep_that_the_user_named_is_not_repeated(thorough):
    assert not thorough(["true"] * 4, kinds=[*REQUEST_FAULTS, "every-message"], time_limit=60).gaps


@pytest.mark.parametrize(
    "workload, code, passes",
    [
        ("register", "sampled", True),
        ("register", "over-budget", False),
        ("register", "not-reached", False),
        ("set", "over-budget", True),
        ("set", "not-reached", False),
    ],
)
def test_only_the_sweep_of_a_further_workload_may_run_out_of_time(thorough, workload, code, passes):
    given = {"kinds": REQUEST_FAULTS, "time_limit": 60, "fail_on_gaps": True}
    endings = ["true"] * 8
    endings[4 if workload == "register" else 5] += f" {code}:every-message"

    result = thorough(endings, ["set"], **given)

    assert [one.headline for one in result.parts if one.gaps] == [f"{workload} every-message"]
    assert result.passed == passes
    assert sum("every-message" in gap.subject for gap in result.gaps) == 1


def test_side_by_side_the_sweep_starts_at_once(thorough):
    result = thorough(["endless", "false"], kinds=REQUEST_FAULTS, time_limit=60, jobs=2)
    assert names(result) == ["register every-message"]


def test_a_test_that_cannot_pass_looks_for_a_violation_for_a_bounded_time(thorough):
    endings = ["unknown no-recovery:n1", *["true"] * 5]
    result = thorough(endings, ["set"])
    assert result.verdict is Verdict.UNKNOWN
    assert [one.repeat for one in result.parts] == [f"at most {n} s" for n in (600, 240, 140, 40)]
    assert "the remaining parts" in subjects(result, "not-selected")
    assert len(thorough(endings, ["set"], keep_going=True).parts) == 6


@pytest.mark.parametrize("last, worst", [("true", "register power"), ("false", "set clock")])
def test_a_refusal_to_start_after_a_power_loss_ends_only_the_power_losses(thorough, last, worst):
    result = thorough(["true", "true", "false down", "true", last], ["set"])
    assert result.verdict is Verdict.FALSE
    assert names(result)[3:] == ["register clock-jump", "set clock-jump reduced"]
    assert result.headline.startswith(worst)
    assert (result.folder.parent / "latest").resolve() == result.folder


def test_each_part_ends_with_how_much_is_left(thorough):
    lines = []
    thorough(["true"] * 6, ["set"], say=lines.append)
    assert len(lines) == 12
    assert lines[1].endswith("(1 of 6 parts done, about 2 min left)")
    assert lines[9].endswith("(5 of 6 parts done, about 1 min left)")


@pytest.mark.long
def test_jobs_do_not_change_the_result(thorough):
    alone, forked = (thorough(["true sampled:x"] * 6, ["set"], jobs=jobs) for jobs in (1, 4))
    assert (names(forked), forked.gaps, forked.verdict) == (names(alone), alone.gaps, alone.verdict)


def test_a_violation_aborts_the_parts_beside_it(thorough, tmp_path):
    result = thorough(["endless", "false"], jobs=2)
    assert (result.verdict, names(result)) == (Verdict.FALSE, ["register power-loss"])
    assert {path.name for path in tmp_path.iterdir()} == {"1", "latest"}


@pytest.mark.long
@pytest.mark.parametrize(
    "ending, error, message",
    [
        ("killed", TargetError, "killed by signal 9"),
        ("busy unstarted", StartFailed, "fixed ports"),
        ("unpicklable", RuntimeError, "Local: unpicklable"),
    ],
)
def test_a_forked_part_without_a_verdict_ends_the_test(thorough, ending, error, message):
    with pytest.raises(error, match=message):
        thorough([ending, "endless"], jobs=2)


@pytest.mark.parametrize("jobs, is_thorough", [(0, True), (1.5, True), (True, True), (2, False)])
def test_a_wrong_number_of_jobs_is_refused(jobs, is_thorough):
    with pytest.raises(ValueError, match="jobs"):
        run_target(Toy, jobs=jobs, thorough=is_thorough)


def test_a_mistake_in_a_later_part_is_raised(thorough):
    with pytest.raises(TargetError):
        thorough(["true", "mistake"])


class AtLeastOnce(Queue):
    model = "total-queue"


@pytest.mark.parametrize(
    "first, others",
    [
        (Register, ("set", "queue")),
        (EventualRegister, ("set", "queue")),
        (Set, ("register", "queue")),
        (SetFull, ("register", "queue")),
        (AtLeastOnce, ("register", "set")),
    ],
)
def test_no_workload_demands_more_than_the_target_chose(first, others):
    offered = ("read", "write", "add", "elements", "enqueue", "dequeue", "increment")
    assert workloads_for(offered, Target(), first) == others
