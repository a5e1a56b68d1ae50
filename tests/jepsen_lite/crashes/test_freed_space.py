"""A full disk gets free space again while the program runs."""

import os
from contextlib import suppress
from math import inf
from pathlib import Path

import pytest

from jepsen_lite.crashes.exploration import Exploration
from jepsen_lite.crashes.freed_space import next_promise
from jepsen_lite.crashes.recorder import Filling, ServingRecorder
from jepsen_lite.crashes.recording import Recording
from jepsen_lite.crashes.states import Point
from tests.jepsen_lite.crashes.programs import sync
from tests.jepsen_lite.crashes.test_states import Program
from tests.jepsen_lite.machine.tracing.requirement import require_tracing


def appending(sizes, refusals=0):
    """Return a program that has tried to write each of *sizes* into a new page of a full disk."""
    program = Program()
    read_output = program.disk.read_output
    disk = program.disk = ServingRecorder(program.start.copy(), Filling(0, inf, refusals))
    disk.read_output = read_output
    for size in sizes:
        with suppress(OSError):
            disk.write(program.f, 4096, b"x" * size)
            disk.sync(program.f)
            program.pipe.append(b"%d\n" % size)
    disk.record_output()
    return program


@pytest.mark.parametrize("refusals, first", [(1, b"2\n"), (2, b"3\n")])
def test_two_states_cover_the_end_and_the_first_promise_after_space_is_freed(refusals, first):
    program = appending(range(1, 9), refusals)
    recording = Recording(program.start, events := program.disk.events)
    states = Exploration(recording, 2, urgent={next_promise(events), Point(len(events))})
    assert {one.acknowledged for one in states.states(set())} == {first, recording.output()}


@pytest.mark.parametrize(
    "sizes, points", [([1], ()), ([1, 2], (1,)), ([1, 2, 3, 4], (1, 2)), ([1, 1, 1, 2], (1, 2, 3))]
)
def test_space_is_freed_only_where_the_program_would_notice(sizes, points):
    assert appending(sizes).disk.space.turning_points() == points


def test_a_program_that_looks_at_the_free_space_would_notice():
    disk = appending([1]).disk
    disk.usage()
    assert disk.space.turning_points() == (1,)


def record(key):
    return key * 4999 + "\n"


def append_in_a_loop(text):
    file, rest = os.open("log", os.O_WRONLY | os.O_APPEND), text.encode()
    while rest:
        rest = rest[os.write(file, rest) :]


def append_with_hidden_retries(text):
    with Path("log").open("a") as file:
        file.write(text)
        file.flush()


@pytest.mark.full
@pytest.mark.parametrize("after_an_error", ["carries on", "truncates", "exits"])
@pytest.mark.parametrize(
    "append, recorder",
    [
        (append_with_hidden_retries, "fuse"),
        (append_with_hidden_retries, "ptrace"),
        (append_in_a_loop, "fuse"),
        (append_in_a_loop, "ptrace"),
    ],
)
def test_only_a_log_that_buries_a_partial_record_fails(crash, append, recorder, after_an_error):
    if recorder == "ptrace":
        require_tracing()
    log = Path("log")

    def run():
        for key in "12":
            size = log.stat().st_size
            try:
                append(record(key))
            except OSError:
                if after_an_error == "exits":
                    raise
                if after_an_error == "truncates":
                    os.truncate(log, size)
            else:
                sync(log)
                os.write(1, f"{key}\n".encode())

    def check(acknowledged):
        assert {*map(record, acknowledged)} <= {*log.read_text().splitlines(keepends=True)}

    result = crash(
        run, check, setup=log.touch, errors="ENOSPC", recorder=recorder, fail_on_gaps=True
    )
    assert result.passed == (after_an_error != "carries on"), str(result)
    assert ("remove the partial record" in str(result)) != result.passed
    is_untested = "work after a full disk" in {gap.subject for gap in result.gaps}
    assert is_untested == (after_an_error == "exits")
