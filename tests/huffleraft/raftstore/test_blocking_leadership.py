"""`leadership`, `wait_for` and `read` in blocking code."""

import pytest

from huffleraft import MemoryCluster
from huffleraft.errors import LeadershipLost, Stopping
from tests.huffleraft.raftstore.notebooks import Notebook


def test_a_condition_runs_in_the_callers_thread_and_so_may_call_the_node():
    def count_to_three(value):
        return value == 3 or node.call(Notebook.put, "a", value + 1)

    with MemoryCluster.of_machines(Notebook, 1) as cluster:
        node = cluster.leader()
        assert node.wait_for(Notebook.get, "a", until=count_to_three) == 3
        assert node.read(Notebook.get, "a", consistency="stale") == 3
        with pytest.raises(Stopping):
            node.wait_for(Notebook.get, "a", until=lambda _: cluster.stop("n1"))


def test_a_body_that_outlives_its_leadership_cannot_write():
    with MemoryCluster.of_machines(Notebook, 1) as cluster:
        node = cluster.leader()
        with node.leadership() as lead:
            lead.call(Notebook.put, "a", 1)
        with pytest.raises(LeadershipLost):
            lead.call(Notebook.put, "a", 2)
        block = node.leadership()
        lead = block.__enter__()
        assert (lead.is_held, lead.call(Notebook.get, "a")) == (True, 1)
        cluster.stop("n1")
        assert not lead.is_held
        with pytest.raises(Stopping):
            block.__exit__(None, None, None)
