"""The runner passes only a search that ran and found nothing, and it leaves nothing behind."""

import os
import re
import signal
import subprocess
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from tests.verification.search.plan import Plan
from tests.verification.search.result import LONG_RUN, Prepared, Result
from tests.verification.search.runner import Runner
from tests.verification.search.table import Search

pytestmark = pytest.mark.full


def search_of(run, name="toy", required=(), completes=()):
    return Search(name, "", partial(Prepared, run, required, completes))


@pytest.fixture
def run(capfd):
    def run(*searches, **limits):
        return Runner(Plan(searches, seed=3, **limits)).run(), capfd.readouterr().out

    return run


def passes(seed, folder):
    return Result({"move": 1})


def transfers_late(seed, folder):
    return Result({"transfers": int(seed == 7)})


def fails_twice(seed, folder):
    assert seed != 4, "no commit"
    return Result({"move": 6 // (seed - 6)})


def fails_mildly(seed, folder):
    return Result(failures={"mild": "no reason to stop"}, goes_on=seed < 5)


def dies(seed, folder):
    os.kill(os.getpid(), signal.SIGKILL)


def exits(seed, folder):
    os._exit(0)


def is_cut_short(seed, folder):
    return Result(is_complete=False)


def hangs(note, runner, number, seed, folder):
    """Pass seed 3. Then start a process that holds *note* open, signal the runner, and hang."""
    if seed == 3:
        return Result()
    with note.open("w") as pipe:
        print(folder, file=pipe, flush=True)
        subprocess.Popen(["sleep", "600"], stdout=pipe)
        os.kill(runner, number)
        return signal.pause()


def fails_at_length(seed, folder):
    return Result(failures={"long": "100 steps"}, can_shrink=True)


def shrinks(check, seed, folder):
    return Result(failures={check: f"{seed} steps"})


def interrupts(runner, check, seed, folder):
    os.kill(runner, signal.SIGINT)
    return signal.pause()


def test_a_failure_is_printed_before_it_is_shrunk_and_counted_once(run):
    code, printed = run(Search("toy", "", partial(Prepared, fails_at_length, shrink=shrinks)))

    assert code == 1
    assert re.search(r"(?s)long: 100 steps\nto repeat: .*shrunk\nlong: 3 steps\n", printed)
    assert re.search(r"toy +0 +1 +0 ", printed)


def test_an_interrupt_while_shrinking_keeps_the_failure(run):
    prepare = partial(Prepared, fails_at_length, shrink=partial(interrupts, os.getpid()))

    code, printed = run(Search("toy", "", prepare))

    assert code == 130
    assert "long: 100 steps" in printed
    assert "toy: long; to repeat: " in printed


def test_a_search_can_go_on_after_a_failure_and_still_fails(run):
    code, printed = run(search_of(fails_mildly), count=6)

    assert code == 1
    assert re.search(r"toy +0 +3 +0 ", printed)


def test_a_search_that_passes_prints_its_conclusion(run):
    search = replace(search_of(passes), conclude=str)

    code, printed = run(search, count=2)

    assert code == 0
    assert "toy: Counter({'move': 2})\npassed after" in printed


def test_a_failure_stops_only_its_own_search(run):
    code, printed = run(search_of(fails_twice), search_of(passes, "other"), count=6)

    assert code == 1
    assert re.search(r"toy +1 +1 +0 .*\nother +6 +0 +0 .*\ntotal +7 +1 +0 ", printed)


def test_keep_going_prints_the_command_of_each_failure(run):
    code, printed = run(search_of(fails_twice), count=6, keep_going=True, jobs=2)

    assert code == 1
    assert "assertion: no commit" in printed
    assert "ZeroDivisionError" in printed
    assert re.findall(r"toy: (\w+); to repeat: .* toy --seed (\d) --count 1", printed) == [
        ("assertion", "4"),
        ("crashed", "6"),
    ]
    assert re.search(r"toy +4 +2 +0 ", printed)


@pytest.mark.parametrize(
    "search,why",
    [
        (search_of(dies), "exited with -9"),
        (search_of(exits), "without a result"),
        (search_of(is_cut_short), "no run was completed"),
        (Search("toy", "", sys.exit), "could not start"),
    ],
)
def test_a_search_without_a_result_fails(run, search, why):
    code, printed = run(search, count=2)

    assert code == 1
    assert why in printed


@pytest.mark.parametrize(
    "count,required,expected",
    [(LONG_RUN - 1, "cut", 0), (LONG_RUN, "move", 0), (LONG_RUN, "cut", 1)],
)
def test_only_a_long_search_fails_for_what_it_never_reached(run, count, required, expected):
    code, printed = run(search_of(passes, required=[required]), count=count)

    assert code == expected == printed.count("never reached: cut")


@pytest.mark.parametrize("limit", ["seconds", "real_seconds"])
def test_each_search_runs_one_seed_however_short_the_time(run, limit):
    code, printed = run(search_of(passes), search_of(passes, "other"), **{limit: 1e-9})

    assert code == 0
    assert re.search(r"total +2 +0 +0 ", printed)
    assert "\r" not in printed


@pytest.mark.parametrize("limit", ["seconds", "real_seconds", "count"])
def test_a_search_goes_past_its_limit_until_no_count_is_zero(run, limit):
    search = search_of(transfers_late, completes=["transfers"])
    code, printed = run(search, complete=True, **{limit: 1e-9})

    assert code == 0
    assert re.search(r"toy +5 +0 +0 ", printed)


def test_a_count_that_stays_zero_fails_however_short_the_time(run):
    code, printed = run(
        search_of(passes, completes=["move", "imports"]), complete=True, seconds=1e-9
    )

    assert code == 1
    assert "toy: these counts are zero: imports\n" in printed


def test_a_terminal_shows_progress(run, monkeypatch):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)

    assert "1 passed, 0 failed; toy" in run(search_of(passes), count=2)[1]


@pytest.mark.parametrize(
    "number,expected,why",
    [
        (signal.SIGINT, 130, "interrupted after"),
        (signal.SIGTERM, 130, "interrupted after"),
        (0, 1, "hung; to repeat"),
    ],
)
def test_a_run_that_is_interrupted_or_hangs_leaves_nothing(run, tmp_path, number, expected, why):
    os.mkfifo(note := tmp_path / "note")
    with os.fdopen(os.open(note, os.O_RDONLY | os.O_NONBLOCK)) as pipe:
        search = search_of(partial(hangs, note, os.getpid(), number))
        code, printed = run(search, timeout=60 if number else 15)
        os.set_blocking(pipe.fileno(), True)
        folder = Path(pipe.read().strip())  # returns once every process of the run has exited

    assert code == expected
    assert why in printed
    assert re.search(r"toy +1 ", printed)
    assert not folder.parent.exists()
