"""A recording of format 4 or 5 is replayed with the decisions of its release."""

from huffleraft import core
from huffleraft.conformance.earlier_cores import step_as_in_format
from huffleraft.core import Received, SnapshotSent, Timer, TimerExpired
from tests.huffleraft.core.building import durable
from tests.huffleraft.core.test_retention import checked, sending
from tests.huffleraft.core.test_stalls import N3_KEEPS_UP, NEEDS_SNAPSHOT, leads

ONLY_N2 = [Received(NEEDS_SNAPSHOT), TimerExpired(Timer.CHECK_QUORUM)]
ONLY_N3 = [Received(N3_KEEPS_UP), TimerExpired(Timer.CHECK_QUORUM)]


def replayed(server, *events):
    for event in events:
        server = durable(step_as_in_format(4, server, event)[0])
    return server


def test_a_leader_gave_way_after_an_interrupted_stream():
    server = replayed(sending(), *ONLY_N2 * 20)
    retry = SnapshotSent("n2", ok=False), TimerExpired(Timer.HEARTBEAT)

    assert leads(server)
    assert not leads(replayed(server, *retry, *ONLY_N3, *ONLY_N2))


def test_a_leader_kept_entries_for_a_silent_peer_that_it_probed():
    server = replayed(sending(), SnapshotSent("n2", ok=True), *ONLY_N3 * 60, core.SnapshotTaken(5))

    assert (server.snapshot.last_included_index, server.log.base.index) == (5, 3)


def test_a_leader_of_format_5_kept_no_entries_for_signs_of_life():
    server, event = checked(sending(), 20, advancing=("n2",)), core.SnapshotTaken(5)

    assert core.step(server, event)[0].log.base.index == 3
    assert step_as_in_format(5, server, event)[0].log.base.index == 4
