"""Each bug harms a client under a schedule that the correct service survives."""

from typing import get_args

import pytest

from benchmarks.detection.cases import RAFT_CASES
from benchmarks.detection.service.settings import QUICK, SLOW, Bug
from tests.bugs.detection.cluster import Cluster
from tests.bugs.detection.linearizable import is_linearizable
from tests.bugs.detection.schedules import SCHEDULES, settle

pytestmark = pytest.mark.full

IN_FILES = {"rename-without-sync", "torn-record"}
"""These bugs are in the files of the journal, so test_journal.py shows their harm."""

each_case = pytest.mark.parametrize(
    "case", [case for case in RAFT_CASES if case.bug not in IN_FILES], ids=lambda case: case.name
)


def harm(case, bug):
    cluster = Cluster(bug, SLOW if case.slow_failover else QUICK, snapshot_entries=10)
    assert cluster.call(settle(cluster, "n1"), "write", "x", "old").outcome == "ok"
    cluster.run(2 * cluster.timers.heartbeat)
    SCHEDULES[case.bug](cluster)
    if case.availability_only:
        cluster.run(30)
        if any(cluster.call(name, "write", name, "last").outcome != "ok" for name in cluster.names):
            return "loss of service"
    return None if is_linearizable(cluster.calls.values()) else "wrong result"


@each_case
def test_the_bug_harms_a_client(case):
    assert harm(case, case.bug) == ("loss of service" if case.availability_only else "wrong result")


@each_case
def test_the_same_schedule_does_no_harm_without_the_bug(case):
    assert harm(case, None) is None


def test_every_bug_is_measured():
    assert {case.bug for case in RAFT_CASES} == set(get_args(Bug))
