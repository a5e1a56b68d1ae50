"""The parts of a thorough test, and the verdict that they add up to. No node is started."""

from functools import partial
from itertools import product
from types import SimpleNamespace

import pytest

from jepsen_lite import RunResult, Target, TargetError, Verdict
from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check
from jepsen_lite.run.thorough import Thorough
from jepsen_lite.workload.catalogue import Queue, Register, Set, SetFull
from jepsen_lite.workload.choice import workloads_for


@pytest.fixture
def thorough(tmp_path, monkeypatch):
    """Return a function that performs a test whose parts end as the given words say."""
    monkeypatch.setattr("jepsen_lite.run.thorough.beyond_the_machine", lambda *_: {})

    def thorough(endings, others=(), *, keep_going=False, **more):
        remaining = iter(endings)

        def new_run(workload, faults, **_):
            words = next(remaining).split()
            if words == ["unavailable"]:
                raise FaultUnavailable("no FUSE")
            return SimpleNamespace(
                name=f"{workload} {faults}",
                words=words,
                seed=1,
                heading="",
                gaps=[],
                workload="register",
                fault_names=("all",),
                other_workloads=lambda: others,
                obstacle=lambda: Gap(GapCode.DATA_ELSEWHERE, "") if "obstacle" in words else None,
                has_started=lambda: "unstarted" not in words,
                was_stopped=lambda: "stopped" in words,
            )

        def perform(run):
            if run.words[0] == "mistake":
                raise TargetError("a mistake")
            verdict = Verdict(run.words[0])
            checks = (Check("recovery" if "stuck" in run.words else "faults", verdict, ""),)
            texts = dict.fromkeys(("headline", "repeat", "summary"), run.name)
            gaps = [word.split(":") for word in run.words if ":" in word]
            return RunResult(
                gaps=tuple(Gap(GapCode(code), subject) for code, subject in gaps),
                verdict=verdict,
                checks=checks,
                findings=(),
                seed=1,
                folder=tmp_path,
                **texts,
            )

        create = partial(
            new_run, workload=None, faults=None, time_limit=60, keep_going=keep_going, **more
        )
        return Thorough(Target(), create, perform).run(create())

    return thorough


def test_the_worst_part_decides_and_a_false_one_is_the_last(thorough):
    order = ("false", "unknown", "true")
    for endings, keep_going in product(product(order, repeat=3), (False, True)):
        result = thorough(endings, keep_going=keep_going)
        assert result.verdict.value == min(endings, key=order.index)
        ends_early = "false" in endings and not keep_going
        assert len(result.parts) == (endings.index("false") + 1 if ends_early else 3)


def test_every_workload_meets_every_fault(thorough):
    names = [one.headline for one in thorough(["true"] * 6, ["set"]).parts]
    assert names[1::2] == ["set None", "set power-loss", "set clock-jump"]


@pytest.mark.parametrize("ending", ["unavailable", "unknown obstacle", "mistake unstarted"])
def test_a_fault_that_is_not_possible_is_named(thorough, ending):
    result = thorough(["true", ending, "true"])
    assert result.passed
    first, *_, row, last = str(result).splitlines()
    assert "passed in part" in first
    assert row.startswith("gap: power-loss: ")
    assert last.startswith("verdict: true, passed in part")
    assert thorough(["true", ending, "true"], fail_on_gaps=True).verdict is Verdict.UNKNOWN


def test_the_parts_fill_each_others_gaps_but_keep_their_own(thorough):
    usual = "true not-selected:power-loss not-selected:disk"
    result = thorough([usual, "true not-selected:kill out-of-reach:mmap", "true no-failover:x"])

    assert [gap.subject for gap in result.gaps] == ["mmap", "disk"]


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
def test_a_first_look_counts_only_against_the_system(thorough, monkeypatch, endings, verdict):
    monkeypatch.setattr("jepsen_lite.run.thorough.ChaosRun", SimpleNamespace)
    assert thorough(endings).verdict.value == verdict


def test_a_mistake_in_a_later_part_is_raised(thorough):
    with pytest.raises(TargetError):
        thorough(["true", "mistake"])


class AtLeastOnce(Queue):
    model = "total-queue"


@pytest.mark.parametrize(
    "first, others",
    [
        (Register, ("set", "queue")),
        (Set, ("register", "queue")),
        (SetFull, ("register", "queue")),
        (AtLeastOnce, ("register", "set")),
    ],
)
def test_no_workload_demands_more_than_the_target_chose(first, others):
    offered = ("read", "write", "add", "elements", "enqueue", "dequeue", "increment")
    assert workloads_for(offered, Target(), first) == others
