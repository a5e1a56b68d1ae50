"""Tests of the runner for planted bugs: it saves and reuses results, and reports missed bugs."""

from __future__ import annotations

from dataclasses import replace
from itertools import islice
from pathlib import Path

import pytest

from huffleraft.core.invariants import InvariantViolation
from tests.bugs.known_bugs import digests
from tests.bugs.known_bugs.layers import LAYERS
from tests.bugs.known_bugs.layers.budget import Budget
from tests.bugs.known_bugs.outcome import Verdict, judge
from tests.bugs.known_bugs.results import Result, Results
from tests.bugs.known_bugs.running import run_all, run_layers
from tests.bugs.known_bugs.table import holes, page

pytestmark = [pytest.mark.full, pytest.mark.timeout(300)]


def known(row: str, layer: str, verdict: Verdict, limit: float = 30.0) -> Result:
    core, tests = digests.of_core(), digests.of_tests(row, layer)
    return Result(row, layer, core, tests, limit, verdict.value, "", 1, 1.0)


def test_the_result_for_a_caught_bug_is_saved_and_reused(tmp_path: Path) -> None:
    results = Results(tmp_path / "results.jsonl")

    assert run_all([("E01", "check_step")], results, limit=5, jobs=1) == 0

    again = Results(tmp_path / "results.jsonl")
    one = again.latest["E01", "check_step"]
    assert (one.verdict, one.by) == ("killed", "VoteBeforeMessage")
    assert one.steps > 0
    assert again.suffices("E01", "check_step", 30)


@pytest.mark.parametrize(
    "row,layer,by",
    [
        ("E01", "simulation", "VoteBeforeMessage"),
        ("E01", "worlds", "VoteTruth in election"),
        ("E02", "schedules", "DiskWillAgree"),
        ("X01", "history", "history: linearizable"),
    ],
)
def test_each_kind_of_test_catches_a_typical_bug(row: str, layer: str, by: str) -> None:
    (one,) = run_layers(row, [layer], seconds=60)

    assert (one.verdict, one.by) == ("killed", by)


def test_a_stored_seed_is_tried_first_and_the_search_goes_on_if_it_misses() -> None:
    (searched,) = run_layers("R08", ["simulation"], steps=100_000)
    (repeated,) = run_layers("R08", ["simulation"], steps=1, first_seed=searched.seed)

    assert (repeated.verdict, repeated.seed) == ("killed", searched.seed)
    assert list(islice(Budget(first_seed=3).seeds(1), 4)) == [3, 1, 2, 4]


def test_the_remaining_kinds_of_test_are_skipped_once_enough_have_caught_a_bug() -> None:
    results, layers = Results(), ["simulation", "worlds", "history"]

    def enough(row: str) -> bool:
        return results.killed(row, "simulation")

    run_all([("E01", layer) for layer in layers], results, limit=60, jobs=1, enough=enough)

    assert [layer for layer in layers if results.verdict("E01", layer)] == ["simulation"]


@pytest.mark.parametrize("digest", ["core", "tests"])
def test_a_result_that_was_measured_on_other_source_code_is_discarded(digest: str) -> None:
    results = Results()
    results.add(replace(known("E01", "worlds", Verdict.KILLED), **{digest: "another"}))

    run_all([("E01", "worlds")], results, limit=30, jobs=1, enough=lambda _: True)

    assert not results.killed("E01", "worlds")


@pytest.mark.parametrize(
    "verdict,limit,holds",
    [
        (Verdict.KILLED, 3.0, True),
        (Verdict.CRASHED, 3.0, True),
        (Verdict.SURVIVED, 3.0, False),
        (Verdict.SURVIVED, 30.0, True),
        (Verdict.BROKEN, 30.0, False),
    ],
)
def test_a_bug_that_survived_a_shorter_run_is_tried_again(
    tmp_path: Path, verdict: Verdict, limit: float, holds: bool
) -> None:
    results = Results(tmp_path / "results.jsonl")
    results.add(known("E01", "worlds", verdict, limit))

    assert results.suffices("E01", "worlds", 30) is holds


def test_an_incomplete_line_of_results_is_skipped(tmp_path: Path) -> None:
    path = tmp_path / "results.jsonl"
    Results(path).add(known("E01", "worlds", Verdict.KILLED))
    with path.open("a", encoding="utf-8") as file:
        file.write('{"row": "E0')

    assert Results(path).killed("E01", "worlds")


def test_missed_bugs_and_false_alarms_are_reported_and_shown_on_the_results_page(
    tmp_path: Path,
) -> None:
    results = Results(tmp_path / "results.jsonl")
    for layer in LAYERS:
        results.add(known("E01", layer, Verdict.SURVIVED))
        results.add(known("K07", layer, Verdict.SURVIVED))
    results.add(known("E01", "check_step", Verdict.KILLED))
    results.add(known("K07", "worlds", Verdict.KILLED))

    told = holes(["E01", "E02", "K07"], results)

    assert told == [
        "E01 must be killed by two layers, but only check_step kills it",
        "K07 is a control, but worlds flags it",
        "Not run yet: E02",
    ]
    assert told[0] in page(results)


def test_an_exception_is_classified_as_a_caught_bug_a_crash_or_a_broken_patch() -> None:
    violation = InvariantViolation("VoteOnce", "n1 voted twice")

    assert judge(violation) == (Verdict.KILLED, "VoteOnce")
    assert judge(KeyError("n1"))[0] is Verdict.CRASHED
    assert judge(AttributeError("no such thing", name="thing"))[0] is Verdict.CRASHED
    assert judge(NameError("name 'Vote' is not defined", name="Vote"))[0] is Verdict.BROKEN
