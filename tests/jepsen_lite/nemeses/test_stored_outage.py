"""The runs in which releases have recorded an outage still open."""

import shutil
from pathlib import Path

from jepsen_lite import Verdict
from jepsen_lite.nemeses.journal import read_faults
from jepsen_lite.run_checks.checks import check_run


def test_a_stored_outage_keeps_its_effect_and_its_verdict(tmp_path):
    shutil.unpack_archive(Path(__file__).with_name("outage-0.7.0.zip"), tmp_path)

    failed = [one.name for one in check_run(tmp_path).checks if one.valid is Verdict.FALSE]
    outages = [one for one in read_faults(tmp_path / "faults.jsonl") if one.kind == "outage"]

    assert failed == ["eventual-register"]
    assert [one.bit.half_open for one in outages] == [1, 1]


def test_stored_steps_and_a_confirmed_suspicion_keep_their_finding_and_its_cause(tmp_path):
    shutil.unpack_archive(Path(__file__).with_name("outage-0.8.0.zip"), tmp_path)

    results, faults = check_run(tmp_path), read_faults(tmp_path / "faults.jsonl")

    assert [one.fault.verbs for one in faults] == [("outage-restart",), ("outage-hang",)]
    assert [one.kind for one in results.findings] == ["no-rejoin"]
    assert "outage-hang" in results.cause[0]
