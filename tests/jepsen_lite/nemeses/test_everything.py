"""`--faults everything` selects each fault that the system and the machine allow."""

import sys

import pytest

from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.nemeses import machine
from jepsen_lite.nemeses.nemesis import NemesisOutcome
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.features import clocks
from jepsen_lite.run.launch import new_run

HUFFLERAFT = {"target": "huffleraft", "workload": "set"}
MAELSTROM = {"target": "maelstrom", "workload": "echo", "options": {"bin": sys.executable}}


def imitate_machine(monkeypatch, *, has_disks, has_clocks):
    def library():
        if not has_clocks:
            raise FaultUnavailable("no libfaketime")

    monkeypatch.setattr(machine, "why_unavailable", lambda: None if has_disks else "no FUSE.")
    for module in (machine, clocks):
        monkeypatch.setattr(module, "adapted_library", library)


@pytest.mark.parametrize("has_disks", [False, True])
@pytest.mark.parametrize("has_clocks", [False, True])
@pytest.mark.parametrize("system", [HUFFLERAFT, MAELSTROM])
def test_what_the_machine_lacks_becomes_a_gap(monkeypatch, system, has_disks, has_clocks):
    imitate_machine(monkeypatch, has_disks=has_disks, has_clocks=has_clocks)

    run = new_run(faults="everything,partition", **system)

    lacking = ["power-loss", "disk"] * (not has_disks) + ["clock-jump"] * (not has_clocks)
    assert [gap.subject for gap in run.gaps if gap.code == "machine-cannot"] == lacking
    assert any(kind.needs_disks for kind in run.faults.kinds) == has_disks
    assert any(kind.name == "clock-jump" for kind in run.faults.kinds) == has_clocks


@pytest.mark.parametrize(
    "arguments",
    [{"faults": "everything,power-loss"}, {"faults": "everything", "crash_model": "strict"}],
)
def test_a_fault_that_is_also_requested_by_name_is_never_left_out(monkeypatch, arguments):
    imitate_machine(monkeypatch, has_disks=False, has_clocks=True)

    assert "power-loss-all" in {
        kind.name for kind in new_run(**HUFFLERAFT, **arguments).faults.kinds
    }


@pytest.mark.parametrize("is_known", [False, True])
@pytest.mark.parametrize("faults", ["everything", "everything,clock-jump", "all,clock-jump"])
def test_clocks_out_of_reach_are_excused_only_if_they_were_not_named(monkeypatch, faults, is_known):
    imitate_machine(monkeypatch, has_disks=True, has_clocks=True)
    run = new_run(faults=faults, **HUFFLERAFT)
    gaps = (Gap(GapCode.OUT_OF_REACH if is_known else GapCode.PLANT_MISSED, "clock-jump"),)

    run.faults.note_outcome(NemesisOutcome((), ("clock-jump",), gaps=gaps))

    assert (not run.faults.without_effect) == (is_known and faults == "everything")
