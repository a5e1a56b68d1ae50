"""The final check of reads lets a removed member time out, whatever its term is."""

from itertools import product

import pytest

from huffleraft.core import ClientRequested, Timer
from tests.verification.properties.any_size import AnySize


@pytest.mark.long
@pytest.mark.parametrize("changes, is_informed", list(product((1, 2), (False, True))))
def test_a_read_at_a_member_that_was_removed_in_this_term_gets_a_reply(changes, is_informed):
    for commands in range(4):  # This varies how the cluster is healed.
        machine = AnySize()
        machine.found(size=4, spares=0, trailing=0, lease=False)
        cluster = machine.cluster
        for node in cluster.running:
            cluster.expire(node, Timer.STICKINESS)
        cluster.campaign("n3")
        cluster.stabilize()
        for voters in ({"n1", "n2", "n3"}, {"n2", "n3"})[:changes]:
            cluster.configure("n3", voters, force=True)
            cluster.stabilize(cluster.running if is_informed else ["n1", "n2", "n3"])
            assert set(cluster["n3"].configuration.members) == voters
        cluster.network.clear()
        for _ in range(commands):
            ref = cluster.new_ref()
            cluster.event("n3", ClientRequested(((ref, b"%d" % ref),)))

        machine.finish()
