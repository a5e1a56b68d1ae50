"""Each check of the observer can fail, and an operator's mistake ends only those that it must."""

from dataclasses import replace

import pytest

from huffleraft import core
from huffleraft.core.invariants import InvariantViolation
from huffleraft.driver.gate import Gate
from huffleraft.driver.identity import Mismatch
from tests.huffleraft.driver.replica.scenes import Scene, led_by, working
from tests.verification.monitor.violation import ProtocolViolation


@pytest.fixture
def scene():
    return led_by(working(), "a")


def test_a_step_that_does_not_write_its_vote_is_caught(scene):
    host, event = scene.hosts["b"], core.Persisted(0)
    with pytest.raises(InvariantViolation, match="PersistTellsAll"):
        host.process.stepped(host.server, event, replace(host.server, vote=core.Vote(9)), ())


def test_the_monitor_catches_an_acknowledgement_that_was_never_sent(scene):
    scene.isolated, leader = "a", scene.hosts["a"]
    prev = leader.server.log.last_id
    leader.propose(b"x")
    forged = core.AppendEntriesResponse("b", prev.term, prev, True, prev.index + 1, None)
    with pytest.raises(ProtocolViolation):
        leader.replica._driver.handle(core.Received(forged), scene.now)


def test_a_second_leader_in_a_term_is_caught(scene):
    scene.observer.history.leaders[scene.up["a"].server.current_term] = "b"
    with pytest.raises(InvariantViolation, match="ElectionSafety"):
        scene.run(5)


def test_a_restart_without_a_synced_write_is_caught(scene):
    older = scene.journals["b"]
    assert scene.commits("a")
    scene.hosts["b"].store(older)
    with pytest.raises(InvariantViolation, match="KeptInOrder"):
        scene.start("b")


def test_a_host_that_does_not_conform_is_caught(tmp_path):
    scene = Scene(clock_rates=[2], recordings=tmp_path)
    for name in "ab":
        scene.start(name, "ab")
    scene.run(3)
    with pytest.raises(InvariantViolation, match="Conformance"):
        scene.observer.finish()


def test_a_refusal_within_an_intact_quorum_is_caught(scene, monkeypatch):
    monkeypatch.setattr(
        Gate, "objection", lambda gate, peer, _: gate.explain(Mismatch.DUPLICATE, peer)
    )
    with pytest.raises(InvariantViolation, match=r"IntactQuorum.*refused"):
        scene.run(2)


@pytest.mark.parametrize("peers_forget", [False, True])
def test_an_older_copy_ends_the_monitor_only_if_a_member_relies_on_it(scene, peers_forget):
    older = scene.journals["c"]
    assert scene.commits("a")
    scene.journals["c"] = older
    for name in "abc" if peers_forget else "c":
        scene.start(name)
    scene.run(2)
    assert (scene.observer.monitor is None) == ("c" in scene.up) == peers_forget
