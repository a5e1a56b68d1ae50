"""Tests of `canonical`, which resets counters so that equivalent servers compare equal.

A prefix in a test's name cites the rule that it checks: `test_w15_` is rule W15 of this project's
contract for durability and reads. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

from dataclasses import replace

from huffleraft.core import (
    ClientRequested,
    Event,
    Persist,
    Persisted,
    ReadIndexResponse,
    ReadReady,
    ReadRequested,
    Received,
    Send,
    Server,
    Timer,
    TimerExpired,
    step,
)
from huffleraft.core.invariants import canonical, durable_writes
from huffleraft.scripts.cluster import CoreCluster


def long_run() -> CoreCluster:
    """Return a cluster in which two nodes have restarted, and the leader has two pending writes."""
    cluster = CoreCluster(3)
    for node in ("n1", "n2"):
        cluster.crash(node)
        cluster.restart(node)
    for node in cluster.running:
        cluster.expire(node, Timer.STICKINESS)
    cluster.campaign("n1")
    cluster.stabilize()
    for ref in (1, 2):
        cluster.event("n1", ClientRequested(((ref, b"x"),)))
    return cluster


def shifted(effects: tuple[object, ...], by: int) -> list[object]:
    """Return *effects*, with the amount *by* subtracted from each disk write's sequence number."""
    result: list[object] = []
    for effect in effects:
        match effect:
            case Persist(write=write):
                result.append(replace(effect, write=write - by))
            case Send(after=after) if after is not None:
                result.append(replace(effect, after=after - by))
            case _:
                result.append(effect)
    return result


def test_canonicalizing_a_server_does_not_change_how_it_handles_events() -> None:
    server = long_run()["n1"]
    durable = durable_writes(server)
    events: list[tuple[Event, Event]] = [
        (TimerExpired(timer), TimerExpired(timer)) for timer in Timer
    ]
    events.append((ClientRequested(((9, b"y"),)), ClientRequested(((9, b"y"),))))
    events.extend((Persisted(durable + count), Persisted(count)) for count in (1, 2))
    assert durable > 0
    assert server.boot == 2

    for event, renumbered in events:
        new, effects = step(server, event)
        other, other_effects = step(canonical(server), renumbered)
        assert canonical(new) == canonical(other), event
        assert shifted(effects, durable) == list(other_effects), event


def test_canonicalizing_a_server_renumbers_its_pending_disk_writes_from_one() -> None:
    server = canonical(long_run()["n1"])

    assert [write.number for write in server.disk.outstanding] == [1, 2]
    assert server.disk.issued == 2
    assert canonical(server) == server


def test_w15_a_canonicalized_server_still_ignores_a_read_index_from_before_its_restart() -> None:
    cluster = long_run()
    cluster.event("n2", ReadRequested((9,)))
    server, leader = cluster["n2"], cluster["n1"]
    assert server.boot == 2

    for boot, served in ((1, False), (2, True)):
        answer = ReadIndexResponse("n1", leader.current_term, boot, 1, server.last_applied)
        for one in (server, canonical(server)):
            _, effects = step(one, Received(answer))
            assert (ReadReady(9) in effects) is served, (boot, one.boot)


def test_canonicalizing_a_leader_forgets_a_stalled_disk_write_that_has_completed() -> None:
    cluster = long_run()
    cluster.expire("n1", Timer.CHECK_QUORUM)
    witnessed: Server = cluster["n1"]
    cluster.flush("n1", 1)

    assert getattr(canonical(witnessed).role, "disk_witness", None) == 1
    assert getattr(canonical(cluster["n1"]).role, "disk_witness", 0) is None
