"""What the progress command prints, and its exit code."""

import sys

from tests.tools.progress.runs import INTERRUPTED, LONG_RUN, check_seeds


def test_the_runs_go_on_after_a_failure_and_each_failure_can_be_repeated(capsys):
    def run(seed):
        assert seed != 4, "no commit"
        return ["move"] * (6 // (seed - 6))

    assert check_seeds("hosts", run, ["move"], range(3, 9)) == 1
    printed = capsys.readouterr().out
    assert "seed 4 FAILED: AssertionError: no commit" in printed
    assert "seed 6 FAILED: ZeroDivisionError" in printed
    assert "--simulator hosts --seed 6 --count 1" in printed
    assert "4 of 6 runs passed" in printed
    assert " 2 reached: move" in printed


def test_only_a_long_run_fails_for_a_situation_that_it_never_reached(capsys):
    situations = ["move", "one-way cut"]
    assert check_seeds("core", lambda _: ["move"], situations, range(LONG_RUN - 1)) == 0
    assert check_seeds("core", lambda _: situations, situations, range(LONG_RUN)) == 0
    assert check_seeds("core", lambda _: ["move"], situations, range(LONG_RUN)) == 1
    assert capsys.readouterr().out.endswith("no run that passed reached: one-way cut\n")


def test_progress_is_shown_only_on_a_terminal(capsys, monkeypatch):
    check_seeds("core", lambda _: [], [], range(2))
    assert capsys.readouterr().out == "core: 2 of 2 runs passed, from seed 0\n"
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    check_seeds("core", lambda _: [], [], range(2))
    assert "run 2 of 2" in capsys.readouterr().out


def test_an_interrupted_run_does_not_pass(capsys):
    def run(seed):
        if seed == 2:
            raise KeyboardInterrupt
        return []

    assert check_seeds("nodes", run, [], range(5)) == INTERRUPTED
    assert "interrupted in the run with seed 2" in capsys.readouterr().out
