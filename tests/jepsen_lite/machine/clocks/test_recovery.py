"""A node that waits for a time that it saw during a jump is not blamed on a power loss."""

import msgspec
import pytest

from jepsen_lite import Gap, GapCode, Verdict
from jepsen_lite.nemeses.faults import ClockJump, PowerLoss
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.plan import write_settings
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import FAULTS, HISTORY, NoRecovery, RunEnd, write_ending

SECOND = 10**9
HINT = "a clock jump may be the cause"
NO_RETURN = {"no_recovery": NoRecovery(2, "n1 exited with code 1")}


def check_recovery(folder, offset, was_read=True, **problem):
    """Check a run with a jump from 10 s to 11 s, and a power loss at 100 s."""
    write_settings(folder, {"model": "set"})
    (folder / HISTORY).touch()
    faults = ((ClockJump((("n1", offset),)), 10, was_read), (PowerLoss(("n1",), 0), 100, True))
    with Journal(folder / FAULTS) as journal:
        for fault, begin, did_bite in faults:
            record = FaultRecord(
                journal.next_id(), "kind", "processes", (), (), (), begin * SECOND, "", fault=fault
            )
            journal.begin(record)
            ended = {"end_ns": (begin + 1) * SECOND, "did_bite": did_bite}
            journal.end(msgspec.structs.replace(record, **ended))
    known = {"seed": 1, "nodes": ("n1",), "faults_seconds": 1, "faults_begin_ns": 0}
    known |= {"responses_min": 1, "wants_faults": True, "healed_ns": 101 * SECOND, "settled_ns": 1}
    write_ending(folder, RunEnd(**known | problem))
    return next(one for one in check_run(folder).checks if one.name == "recovery")


@pytest.mark.parametrize(
    "problem", [NO_RETURN, {"settled_ns": None, "unready": "n1 is late"}, {"unwritten": "no write"}]
)
def test_a_time_that_is_still_in_the_future_may_be_why_a_system_does_not_recover(tmp_path, problem):
    check = check_recovery(tmp_path, 600, **problem)

    assert (check.valid, check.findings) == (Verdict.UNKNOWN, ())
    assert HINT in check.message
    assert "511 s" in check.message


@pytest.mark.parametrize("offset, was_read", [(-600, True), (60, True), (600, False)])
def test_a_jump_that_left_no_future_time_does_not_excuse_a_failure(tmp_path, offset, was_read):
    assert check_recovery(tmp_path, offset, was_read, **NO_RETURN).valid is Verdict.FALSE


@pytest.mark.parametrize("problem", [{}, {"gaps": (Gap(GapCode.STOPPED, "run"),)}])
def test_a_run_that_recovered_or_was_stopped_does_not_mention_the_jump(tmp_path, problem):
    assert HINT not in check_recovery(tmp_path, 600, **problem).message
