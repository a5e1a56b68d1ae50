"""Tests of `canonical`, which makes servers equal if they differ only in how long they have run."""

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
    """Return *effects* with their write numbers lowered by *by*."""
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


def test_a_server_and_its_canonical_form_take_the_same_steps() -> None:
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


def test_a_canonical_server_numbers_its_outstanding_writes_from_one() -> None:
    server = canonical(long_run()["n1"])

    assert [write.number for write in server.disk.outstanding] == [1, 2]
    assert server.disk.issued == 2
    assert canonical(server) == server


def test_w15_a_canonical_server_also_ignores_a_read_response_for_an_earlier_boot() -> None:
    cluster = long_run()
    cluster.event("n2", ReadRequested((9,)))
    server, leader = cluster["n2"], cluster["n1"]
    assert server.boot == 2

    for boot, served in ((1, False), (2, True)):
        answer = ReadIndexResponse("n1", leader.current_term, boot, 1, server.last_applied)
        for one in (server, canonical(server)):
            _, effects = step(one, Received(answer))
            assert (ReadReady(9) in effects) is served, (boot, one.boot)


def test_the_canonical_form_drops_a_disk_witness_whose_write_is_durable() -> None:
    cluster = long_run()
    cluster.expire("n1", Timer.CHECK_QUORUM)
    witnessed: Server = cluster["n1"]
    cluster.flush("n1", 1)

    assert getattr(canonical(witnessed).role, "disk_witness", None) == 1
    assert getattr(canonical(cluster["n1"]).role, "disk_witness", 0) is None
