"""Readers prefer the keys whose writes a fault has probably affected."""

from random import Random

import pytest

from jepsen_lite.history import EventType
from jepsen_lite.workload.catalogue import Register
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import is_once
from jepsen_lite.workload.read_back import Suspects
from tests.jepsen_lite.workload.catalogue.servers import Correct
from tests.jepsen_lite.workload.catalogue.virtual_runs import LOSSY, history_of_run


@pytest.mark.parametrize(
    "seconds, outcome, keys",
    [(0.01, "ok", set()), (1, "ok", {"b"}), (1, None, {"b"}), (0.01, "info", {"a", "b"})],
)
def test_every_node_reads_back_a_write_that_is_slow_or_unknown(seconds, outcome, keys):
    now, rng = 0, Random(0)
    suspects = Suspects(Register(), ["n1", "n2"], lambda: now)
    suspects.sent("client", Request("write", "a", "1"))
    suspects.received("client", Outcome(type=EventType.OK))
    suspects.sent("client", Request("write", "b", "2"))
    now += seconds
    if outcome:
        suspects.received("client", Outcome(type=EventType(outcome)))
    for node in "n1", "n2":
        reads = [suspects.choose(node, rng) for _ in range(10)]
        assert {read.key for read in reads if read} == keys


def test_a_run_reads_keys_whose_only_write_timed_out_before_its_final_reads():
    operations = history_of_run(Register, Correct(), LOSSY, seed=0, outages=2).operations
    unknown = {one.key for one in operations if one.f == "write" and not one.definite}
    read = {one.key for one in operations if one.f == "read" and "final" not in one.invoke.extra}
    assert any(map(is_once, unknown & read))
