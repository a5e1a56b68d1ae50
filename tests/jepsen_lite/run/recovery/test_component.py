"""The order of the features does not matter, and the ending is saved before a further cluster."""

import pytest

from jepsen_lite import Refused, Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import BROKEN_OFF
from tests.jepsen_lite.run.recovery.service import Service
from tests.jepsen_lite.run.recovery.test_reliability import HALF, sometimes
from tests.jepsen_lite.run.recovery.test_suspicions import unreadable
from tests.jepsen_lite.run.virtual import VirtualSystem, run_virtually

pytestmark = pytest.mark.long

NEEDS_CONTROL = sometimes(0.5, Refused, "the pool is empty")
NEEDS_REPETITION = unreadable("cold/1")


class Reversed(Service):
    def own_run(self, plan):
        run = super().own_run(plan)
        run.features = run.features[::-1]
        return run


@pytest.mark.parametrize(
    "after", [HALF, NEEDS_CONTROL, NEEDS_REPETITION], ids=["errors", "a control", "a repetition"]
)
def test_the_order_of_the_features_does_not_change_the_findings(tmp_path, after):
    usual, other = (
        run_virtually(kind(after), tmp_path / kind.__name__, "kill db for=1", thorough=True)
        for kind in (Service, Reversed)
    )
    assert usual.valid is other.valid is Verdict.FALSE
    assert (usual.headline, set(usual.gaps)) == (other.headline, set(other.gaps))


@pytest.mark.parametrize(
    "after, verdict, unsettled",
    [(NEEDS_CONTROL, Verdict.TRUE, "recovery"), (NEEDS_REPETITION, Verdict.UNKNOWN, "n2")],
    ids=["a control", "a repetition"],
)
def test_a_run_that_dies_on_a_further_cluster_keeps_its_ending(
    tmp_path, monkeypatch, after, verdict, unsettled
):
    start_cluster = VirtualSystem.start_cluster

    def start_only_the_first(system, folder):
        if folder != tmp_path:
            raise ZeroDivisionError
        return start_cluster(system, folder)

    monkeypatch.setattr(VirtualSystem, "start_cluster", start_only_the_first)

    with pytest.raises(ZeroDivisionError):
        run_virtually(Service(after), tmp_path, "kill db for=1", thorough=True)

    results = check_run(tmp_path)
    assert results.valid is verdict
    assert unsettled in {gap.subject for gap in results.gaps}
    assert BROKEN_OFF not in results.gaps
