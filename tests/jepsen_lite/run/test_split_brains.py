"""A verdict does not depend on the timers of the system. These are whole runs, in virtual time."""

import re
from itertools import product

import pytest

from jepsen_lite import Verdict
from jepsen_lite.nemeses.journal import longest_holds, read_faults
from jepsen_lite.outcome.gaps import GapEffect, with_effect
from jepsen_lite.report.summary import report_run
from jepsen_lite.workload.catalogue import Set
from tests.jepsen_lite.report.reading import fits_a_screen
from tests.jepsen_lite.run.split_brains import Gossip, NamedPrimary, Primary
from tests.jepsen_lite.run.virtual import run_virtually

IN_CI = {(Primary, 5, "halves")}
CASES = [
    pytest.param(*case, marks=pytest.mark.long if case in IN_CI else pytest.mark.full)
    for case in product([Primary, NamedPrimary, Gossip], [1, 5, 20], ["halves", None])
]


@pytest.mark.parametrize("service, detector, faults", CASES)
def test_a_split_brain_is_caught_and_its_repair_passes(tmp_path, service, detector, faults):
    given = {"faults": faults, "time_limit": 10}

    broken = run_virtually(service(detector, splits=True), tmp_path / "broken", **given)
    repaired = run_virtually(service(detector, splits=False), tmp_path / "repaired", **given)

    assert broken.valid is Verdict.FALSE
    assert {finding.kind for finding in broken.findings} <= {"lost", "stale"}
    assert repaired.valid is Verdict.TRUE
    assert not with_effect(repaired.gaps, GapEffect.NARROWS)


@pytest.mark.long
def test_the_summary_gives_the_failover_beside_the_longest_cut(tmp_path):
    run_virtually(NamedPrimary(5, splits=False), tmp_path, faults="halves", time_limit=5)

    summary = report_run(tmp_path)

    pattern = r"failover in a cut or a pause took (\S+) s. Held for up to: halves (\S+) s"
    failover, held = map(float, re.search(pattern, summary).groups())
    assert 5 <= failover < 7  # The time includes the first writes after the detector has fired.
    assert held == pytest.approx(2 * failover, abs=0.3)
    assert fits_a_screen(summary)


@pytest.mark.long
def test_the_summary_says_if_nothing_has_reacted(tmp_path):
    run_virtually(Gossip(5, splits=False), tmp_path, faults="halves", time_limit=5)

    summary = report_run(tmp_path)

    assert "may have noticed none. Held for up to: halves 30." in summary
    assert "for failover_seconds" in summary
    assert fits_a_screen(summary)


@pytest.mark.long
def test_the_long_cuts_are_not_cut_off_for_taking_too_long(tmp_path):
    given = {"faults": "bridge,halves", "time_limit": 1, "faults_seconds_max": 20}

    assert run_virtually(Primary(10, splits=False), tmp_path, **given).valid is Verdict.TRUE


@pytest.mark.long
def test_a_workload_with_locks_gets_no_long_cut_and_the_summary_says_so(tmp_path, monkeypatch):
    monkeypatch.setattr("jepsen_lite.run.target_faults.Lock", Set)

    run_virtually(Gossip(5, splits=False), tmp_path, faults="halves", time_limit=5)

    assert longest_holds(read_faults(tmp_path / "faults.jsonl"))["halves"] < 4
    assert "not tested: long cuts: a correct lock may expire in one." in report_run(tmp_path)
