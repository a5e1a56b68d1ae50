"""Tracing can explain why a node is slow or has crashed, but not why a write is lost."""

import pytest

from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.run_checks.checks import with_doubts
from jepsen_lite.run_checks.record import RunEnd


@pytest.mark.parametrize("traced", [False, True])
@pytest.mark.parametrize("name", ["set", "alive", "availability", "progress", "recovery"])
def test_only_failures_of_liveness_are_doubted_and_only_in_a_traced_run(name, traced):
    ending = RunEnd(seed=1, nodes=("n1",), faults_seconds=1, faults_begin_ns=0, traced=traced)
    (check,) = with_doubts([Check(name, Verdict.FALSE, "it failed")], ending)
    assert check.valid is (Verdict.UNKNOWN if traced and name != "set" else Verdict.FALSE)
