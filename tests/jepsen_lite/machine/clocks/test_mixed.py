"""huffleraft's own workload can change the clocks and the disks of real nodes."""

import pytest

from jepsen_lite import run_target
from jepsen_lite.nemeses.journal import read_faults
from tests.jepsen_lite.machine.disks.machine import require_disks


@pytest.mark.full
@pytest.mark.timeout(600)
def test_real_nodes_pass_all_checks_under_a_failing_disk_and_clock_jumps(
    tmp_path, libfaketime, monkeypatch
):
    require_disks()
    # A run must keep up with the rate that it chose at its start, but other tests start later.
    for module in ("mixed", "host_speed"):
        monkeypatch.setattr(f"jepsen_lite.targets.huffleraft.{module}.RATE_MAX", 75.0)

    result = run_target(
        "huffleraft",
        runs=tmp_path,
        workload="mixed",
        faults="fsync-error,clock-jump",
        nodes=1,
        time_limit=20,
        seed=1,
    )

    assert "All 12 checks passed" in str(result), result
    faults = read_faults(result.folder / "faults.jsonl")
    assert {"fsync-error", "clock-jump"} <= {one.kind for one in faults if one.did_bite}
