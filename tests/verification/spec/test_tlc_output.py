"""What TLC has said, recorded in `tlc_output/`, becomes a report."""

from collections.abc import Callable
from pathlib import Path

import pytest

from huffleraft.spec.report import Counts, Report, Verdict
from huffleraft.spec.tlc_output import OutputReader
from huffleraft.spec.values import Function

OUTPUT = Path(__file__).parent / "tlc_output"


def report(name: str, code: int, progress: Callable[[Counts], None] | None = None) -> Report:
    reading = OutputReader(progress)
    with (OUTPUT / f"{name}.txt").open(encoding="utf-8") as lines:
        reading.take(lines)
    return reading.report(code, 2.0, 1.0)


def test_a_clean_run_has_counts_and_nothing_else() -> None:
    seen: list[Counts] = []
    found = report("clean", 0, seen.append)

    assert (found.verdict, found.broken_rule, found.problem) == (Verdict.CLEAN, None, "")
    assert (found.counts, found.behaviour) == (Counts(distinct=19, generated=19, depth=5), ())
    assert seen[-1] == found.counts


def test_a_broken_invariant_is_named_and_shown() -> None:
    found = report("invariant", 12)

    assert (found.verdict, found.broken_rule) == (Verdict.VIOLATED, "Small")
    assert [len(str(state.variables["log"]).split("s")) - 1 for state in found.behaviour] == [
        *(0, 1, 2, 3)
    ]
    assert found.behaviour[-1].variables["n"] == Function({"s1": 2, "s2": 1})


def test_an_invariant_may_be_broken_from_the_beginning() -> None:
    found = report("initial_state", 12)

    assert found.broken_rule == "Never"
    assert [dict(state.variables) for state in found.behaviour] == [
        {"n": Function({"s1": 0, "s2": 0}), "log": ()}
    ]


def test_a_property_of_steps_is_named_and_one_of_time_is_not() -> None:
    assert report("action_property", 13).broken_rule == "Grows"
    found = report("temporal_property", 13)
    assert (found.verdict, found.broken_rule, len(found.behaviour)) == (Verdict.VIOLATED, None, 5)


@pytest.mark.parametrize(
    "name,code,words",
    [
        ("evaluation", 75, "Attempted to apply tuple"),
        ("assertion", 75, "too long"),
        ("unknown_invariant", 151, "The invariant Missing"),
        ("syntax", 150, "line 11, column 12"),
        ("unknown_name", 150, "Unknown operator: `Undefined'"),
    ],
)
def test_a_broken_specification_is_no_broken_rule(name: str, code: int, words: str) -> None:
    found = report(name, code)

    assert (found.verdict, found.broken_rule) == (Verdict.BROKEN, None)
    assert words in found.problem


def test_a_run_that_was_killed_has_decided_nothing() -> None:
    assert report("clean", -9).verdict is Verdict.UNFINISHED


def test_what_the_specification_prints_is_read_value_by_value() -> None:
    found = report("printed", 0)

    assert len(found.printed) == found.counts.distinct
    assert {type(value) for value in found.printed} == {tuple}
    assert found.printed[0][:2] == ("OUTPUT", 0)  # type: ignore[index]  # all are tuples
