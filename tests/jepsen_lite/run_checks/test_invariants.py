"""A user's invariants: in a run, in a stored run, and on the command line."""

import json
import sys

import pytest

from jepsen_lite import TargetError, Verdict, run_target
from jepsen_lite.checkers import CannotCheck, Illegal
from jepsen_lite.run_checks.checks import check_run
from tests.jepsen_lite.cli.test_check_run import run_check
from tests.jepsen_lite.run.toy.targets import Toy
from tests.jepsen_lite.run_checks.test_checks import CORRECT_EVENTS, check_stored_run
from tests.jepsen_lite.run_checks.test_evidence import check

RULES = """
def small(history):
    print("checking")
    for one in history.operations:
        assert one.invoke.value != 7, ("7 was added", one)

def any_history(history):
    return True
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    (tmp_path / "rules.py").write_text(RULES)
    assert check(tmp_path).valid is Verdict.TRUE
    return tmp_path


def raising(error):
    def rule(history):
        raise error

    return rule


async def never_awaited(history):
    return False


@pytest.mark.long
@pytest.mark.parametrize(
    "invariant, verdict, words",
    [
        (lambda _: None, "true", "holds"),
        (lambda history: len(history.operations) == 62, "true", "holds"),
        (lambda _: False, "false", "it returned False"),
        (raising(AssertionError()), "false", "rule does not hold"),
        (raising(Illegal("too\nbig\x1b")), "false", "too big\\x1b"),
        (raising(CannotCheck("no final read")), "unknown", "cannot be decided: no final read"),
        (raising(KeyError("x")), "unknown", "KeyError: 'x' at test_invariants.py:"),
        (raising(SystemExit(0)), "unknown", "SystemExit"),
        (lambda: True, "unknown", "TypeError"),
        (lambda _: "too big", "unknown", "returned 'too big' instead"),
        (lambda _: [], "unknown", "returned [] instead"),
        (lambda _: (yield False), "unknown", "plain function"),
        (never_awaited, "unknown", "plain function"),
    ],
)
def test_only_a_failure_is_a_finding_and_a_later_check_agrees(run, invariant, verdict, words):
    first, again = check_run(run, invariants=[invariant]), check_run(run)

    assert first.valid.value == again.valid.value == verdict
    assert words in first.check("invariants").message
    assert len(first.findings) == (verdict == "false")
    assert again.findings == first.findings


def test_invariants_with_one_name_do_not_hide_or_affect_each_other(run):
    rules = [
        lambda history: history.operations[-1].completion.value.clear(),
        lambda history: not history.operations[-1].completion.value,
        lambda _: True,
    ]

    verdicts = check_run(run, invariants=rules).check("invariants").details["invariants"]

    assert verdicts == {"<lambda>": True, "<lambda> #2": False, "<lambda> #3": True}


def test_a_stored_failure_needs_no_code_and_outlasts_other_invariants(run, capsys):
    assert run_check(capsys, ".", "--invariant", "rules.py:small")[0] == 1
    assert run_check(capsys, ".", "--invariant", "rules.py:any_history")[0] == 1
    (run / "rules.py").write_text("open('imported', 'w')")

    code, out, _ = run_check(capsys, ".")

    assert (code, out.splitlines()[0]) == (1, "The invariant small does not hold: 7 was added.")
    assert "(stored result)" in out
    assert not (run / "imported").exists()


def test_only_a_working_function_replaces_a_failure_and_the_message_records_it(run):
    check_run(run, invariants=[lambda _: False])

    assert check_run(run, invariants=[lambda _: 1 / 0]).valid is Verdict.FALSE
    assert check_run(run, invariants=[lambda _: True]).valid is Verdict.TRUE
    assert "failed in an earlier check" in check_run(run).check("invariants").message


def test_a_stored_result_does_not_count_for_another_history(run):
    check_run(run, invariants=[lambda _: True])

    assert "the history has changed" in check(run, adds=61).headline


def test_an_interrupted_invariant_keeps_the_run_from_passing(run):
    with pytest.raises(KeyboardInterrupt):
        check_run(run, invariants=[raising(KeyboardInterrupt())])

    assert "rule was never checked" in check_run(run).headline


def test_damaged_stored_results_are_an_error(run, capsys):
    (run / "invariants.json").write_text("{")

    code, _, err = run_check(capsys, ".")

    assert code == 254
    assert "invariants.json" in err


def test_a_run_of_huffleraft_can_have_invariants(tmp_path):
    check_stored_run(tmp_path / "run", CORRECT_EVENTS)

    assert check_run(tmp_path / "run", invariants=[lambda _: False]).valid is Verdict.FALSE


@pytest.mark.parametrize("model", [[], ["--model", "set"]])
def test_a_history_file_is_checked_with_or_without_a_model(run, capsys, model):
    command = ["history.jsonl", *model, "--json", "--report", "page.html", "--invariant"]
    assert run_check(capsys, *command, "rules.py:any_history")[0] == 0

    code, out, err = run_check(capsys, *command, "rules.py:small")

    assert (code, err) == (1, "checking\n")
    assert json.loads(out)["findings"][0]["operations"] == [15]
    assert "rules.py:5" in (run / "page.html").read_text("utf-8")


@pytest.mark.parametrize("name", ["small", "absent.py:small", "rules.py:absent", "bad.py:small"])
def test_an_invariant_that_cannot_be_loaded_is_a_usage_error(run, capsys, name):
    (run / "bad.py").write_text("def small(")

    code, out, err = run_check(capsys, ".", "--invariant", name)

    assert (code, out) == (254, "")
    assert "cannot load the invariant" in err


class Demanding(Toy):
    nodes = 1

    def invariants(self):
        return [self.nothing_happens]

    def nothing_happens(self, history):
        return not history.operations


@pytest.mark.parametrize("wrong", [[len], lambda _: len, lambda _, _history: []])
def test_a_wrong_declaration_is_refused_before_the_run(tmp_path, wrong):
    with pytest.raises(TargetError, match="list of functions"):
        run_target(type("Wrong", (Toy,), {"invariants": wrong}), runs=tmp_path)


@pytest.mark.long
def test_a_run_checks_the_invariants_of_its_target(tmp_path):
    result = run_target(Demanding, time_limit=0.2, runs=tmp_path)

    assert result.headline == "The invariant nothing_happens does not hold: it returned False."
    assert check_run(result.folder).findings == result.findings
