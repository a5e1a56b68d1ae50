"""Choosing power losses and disk faults, and the verdicts that they add."""

import pytest

from jepsen_lite import Verdict
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.run.launch import new_run
from jepsen_lite.run_checks.power import doubt_if_unmodelled
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.run_checks.results import Results
from tests.jepsen_lite.run.toy.targets import Toy


def test_only_a_run_that_asks_for_them_gets_disks():
    assert new_run(Toy, faults="all").system.crash_model is None
    assert new_run(Toy, faults="all,power-loss").system.crash_model == "ext4"
    strict = new_run(Toy, faults="bit-flip", crash_model="strict")
    assert strict.system.crash_model == "strict"
    assert "--crash-model strict" in strict.plan.command()


@pytest.mark.parametrize(
    "faults, model, message",
    [("power-loss", "xfs", "must be ext4 or strict"), ("kill", "strict", "has no effect")],
)
def test_a_crash_model_is_used_or_refused(faults, model, message):
    with pytest.raises(ValueError, match=message):
        new_run(Toy, faults=faults, crash_model=model)


@pytest.mark.parametrize("name", ["power-loss", "disk", "disk-full", "power-loss-all"])
def test_a_targets_own_fault_keeps_its_name(name):
    class Own(Toy):
        def extra_faults(self):
            return {name: lambda *_: True}

    [kind] = kinds_named([name], Own())
    assert not kind.needs_disks
    assert kind.name in {one.name for one in kinds_named(["all"], Own())}


@pytest.mark.parametrize("verdict", Verdict)
def test_what_the_disks_cannot_model_is_neither_a_pass_nor_a_finding(verdict):
    findings = (Finding("lost", "A write was lost.", (1,)),) if verdict is Verdict.FALSE else ()
    checks = (Check("set", verdict, "the message", findings=findings),)
    known = {"seed": 1, "nodes": ("n1",), "faults_seconds": 1, "faults_begin_ns": 0}
    assert doubt_if_unmodelled(checks, RunEnd(**known)) == checks
    ending = RunEnd(**known, unmodelled=("n1 filled its disk",))
    results = Results(doubt_if_unmodelled(checks, ending), None)
    assert (results.valid, results.findings) == (Verdict.UNKNOWN, ())
    assert "n1 filled its disk" in results.headline
