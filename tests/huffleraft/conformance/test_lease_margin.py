"""A lease must be shorter than stickiness. A simulated run rarely has an event at its very end."""

import pytest

from huffleraft import core
from huffleraft.conformance.report import Findings, Moment
from huffleraft.conformance.timers import Timers, check_durations
from huffleraft.scripts.cluster import CoreCluster


@pytest.mark.parametrize("lease, broken", [(0.54, []), (0.594, []), (0.5998, ["O5"])])
def test_a_lease_without_a_margin_breaks_o5(lease, broken):
    findings, server = Findings(), CoreCluster(2)["n1"]
    moment = Moment("n1", 1, 0.0, "n1.0001.jsonl", 1)
    leader, follower = Timers(findings), Timers(findings)

    leader.reset(core.Timer.LEASE, server, 0.0)
    leader.stepped(core.ReadRequested((1,), True), lease, moment, own=True)
    follower.reset(core.Timer.STICKINESS, server, 0.0)
    follower.stepped(core.TimerExpired(core.Timer.STICKINESS), 0.6, moment, own=True)
    check_durations([leader, follower], {2}, findings)

    assert [one.obligation for one in findings.violations()] == broken
