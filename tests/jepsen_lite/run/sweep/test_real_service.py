"""A service of the benchmark, with real processes and the real proxy."""

import pytest

from benchmarks.detection.ordinary_targets import Ledger
from jepsen_lite import Verdict, run_target
from jepsen_lite.nemeses.messages.record import read_sweep

pytestmark = pytest.mark.full


def test_the_schedule_of_a_finding_fails_until_the_bug_is_fixed(tmp_path):
    broken = Ledger("reconnect-in-transaction")
    found = run_target(broken, faults="every-message", runs=tmp_path)
    assert (found.verdict, read_sweep(found.folder).confirmed) == (Verdict.FALSE, True)

    replay = {"replay": found.folder / "schedule.txt", "time_limit": 1, "runs": tmp_path}
    assert run_target(broken, **replay).verdict is Verdict.FALSE
    assert run_target(Ledger(), **replay).verdict is Verdict.TRUE
