"""The announced duration of a run is close to the real one."""

from types import SimpleNamespace

import pytest

from jepsen_lite.run.announcement import announcement
from tests.jepsen_lite.nemeses.model_system import Behavior, run_model


@pytest.mark.long
@pytest.mark.parametrize("size, names_leader", [(1, False), (3, False), (3, True), (5, True)])
@pytest.mark.parametrize(
    "faults, time_limit", [("all", 1), ("kill,partition", 10), ("pause", 30), ("none", 5)]
)
def test_the_estimate_is_within_a_fifth(tmp_path, faults, time_limit, size, names_leader):
    behavior = Behavior(names_leader=names_leader, start=0.3)

    result = run_model(tmp_path, faults, behavior, size=size, time_limit=time_limit)

    assert result.expected_seconds == pytest.approx(result.seconds, rel=0.2)


def test_the_estimate_includes_slow_restarts(tmp_path):
    result = run_model(tmp_path, "crash,kill-one", Behavior(names_leader=False, start=8), size=1)

    assert result.expected_seconds == pytest.approx(result.seconds, rel=0.2)


@pytest.mark.parametrize(
    "faults, text",
    [
        ((62, 62), "about 80 s"),
        ((62, 300), "80 to 340 s"),
        ((100, 100), "about 120 s, because its faults do not all fit into the time limit"),
    ],
)
def test_the_announcement_adds_the_start_and_the_checks(faults, text):
    nemesis = SimpleNamespace(time_limit=60, expected_seconds=lambda _schedule: faults)
    cluster = SimpleNamespace(now=lambda: 4 * 10**9)

    assert announcement(nemesis, cluster, None) == f"this run should take {text}"
