"""Every move on offer works, random runs never raise, and the clock keeps a cluster going."""

import pytest

from huffleraft.playground import bugs, limits
from huffleraft.playground.moves import moves
from huffleraft.playground.run import Run
from tests.huffleraft.playground.walks import call, frames_of, last, lines, walk

BUSY = (
    "cluster n1 n2 n3 spare n4 n5 lease; elect n1; configure n1 n1,n2,n3 learners n4; stabilize; "
    "slow n1; propose n1; propose n1; read n1; crash n3; cut n2 -> n1"
)


def after(script):
    run = Run(None)
    for line in lines(script):
        list(run.play(line))
    return run


def test_every_move_works_and_changes_something():
    run = after(BUSY)
    offered = moves(run)
    assert {move.command.split()[0] for move in offered} == {
        *("deliver", "drop", "delay", "campaign", "expire", "propose", "read", "crash", "restart"),
        *("snapshot", "slow", "fast", "flush", "fail", "cut", "heal", "configure", "transfer"),
        "stabilize",
    }
    assert len({move.command for move in offered}) == len(offered)
    for move in offered:
        twin = run.copy()
        list(twin.play(move.command))
        state = [(one.cluster.network, one.cluster.nodes, one.cluster.cuts) for one in (run, twin)]
        changed = state[0] != state[1] or twin.scenario.slow != run.scenario.slow
        assert changed or twin.action.steps, move.command
        if move.message is not None:
            packets = [twin.action.packet] if twin.action.packet else twin.action.dropped
            assert [packet.number for packet in packets] == [move.message], move.command


def test_the_moves_replace_a_voter_in_two_changes():
    script = lines("cluster n1 n2 n3 spare n4; elect n1")
    for label in ("Add n4 as a learner", "Replace n3 with n4", "Transfer leadership to n4"):
        script += [move.command for move in moves(after(script)) if move.label == label]
        script.append("stabilize")
    n4 = last(script)["servers"][3]
    assert (n4["role"], n4["config"]["voters"]) == ("leader", ["n1", "n2", "n4"])


@pytest.mark.parametrize(
    "script, labels",
    [
        ("campaign n1", ["Deliver all messages and their responses"]),
        ("campaign n1; cut n1 | n2", ["Deliver all messages and their responses"]),
        (
            "slow n2; campaign n1",
            ["Finish all writes and deliver all messages and their responses"],
        ),
        ("campaign n1; crash n1", []),
        ("campaign n1; crash n2", []),
        ("elect n1", []),
    ],
)
def test_all_messages_can_be_delivered_at_once_if_that_does_something(script, labels):
    run = after(f"cluster n1 n2; {script}")
    assert [move.label for move in moves(run) if move.command == "stabilize"] == labels
    assert bool(list(run.play("stabilize"))) == bool(labels)


def test_no_move_exceeds_a_limit():
    run = after(f"cluster n1; elect n1; propose n1 {limits.MAX_INDEX - 2}")
    commands = [move.command for move in moves(run)]
    assert "read n1" in commands
    assert "propose n1" not in commands


@pytest.mark.long
@pytest.mark.parametrize("seed", range(5))
def test_a_random_run_of_the_correct_core_has_nothing_to_report(seed):
    frames = frames_of(walk(seed))
    assert not frames[-1]["damage"]
    assert all(lamp["holds"] for lamp in frames[-1]["invariants"])
    # The narration uses these words only where a server has acted against the facts.
    assert not [
        f["sentence"] for f in frames if "although" in f["sentence"] or "and yet" in f["sentence"]
    ]


@pytest.mark.long
@pytest.mark.parametrize("seed, bug", list(enumerate(bugs.BUGS)))
def test_a_random_run_with_a_bug_never_raises(seed, bug):
    assert all(frame["sentence"].endswith(".") for frame in frames_of(walk(seed, bug, 50), bug))


def until(script, condition):
    """Let the clock continue *script* until a frame meets *condition*, and return that frame."""
    for _ in range(20):
        for frame in call("auto", script, count=20)["frames"]:
            script.append(frame["command"])
            if condition(frame):
                return frame
    raise AssertionError(script)


def leader_of(frame):
    """Return the id of a leader that has committed its whole log, if there is one."""
    for server in frame["servers"]:
        if server["role"] == "leader" and server["commit"] == server["log"][-1]["index"]:
            return server["id"]
    return None


@pytest.mark.parametrize(
    "size", [3, *(pytest.param(n, marks=pytest.mark.long) for n in range(4, 8))]
)
def test_the_clock_elects_a_leader_and_replaces_it_after_a_crash(size):
    script = ["cluster " + " ".join(f"n{number + 1}" for number in range(size))]
    first = until(script, leader_of)
    script.append(f"crash {leader_of(first)}")
    second = until(script, leader_of)
    assert 300 < first["time"] < second["time"] - 280


def test_the_clock_waits_for_a_slow_disk_and_loses_messages_on_a_cut_link():
    script = lines("cluster n1 n2 n3; elect n1; slow n2; cut n1 -> n3; propose n1")
    frame = until(script, lambda frame: frame["time"] > 250)
    assert frame["requests"][0]["state"] == "pending"
    assert [len(server["log"]) for server in frame["servers"]] == [3, 3, 2]
    script.append("flush n2")
    until(script, lambda frame: frame["requests"][0]["state"] == "ok")


def test_the_clock_delivers_a_delayed_message_later():
    script = lines("cluster n1 n2; elect n1; propose n1; delay n1 -> n2")
    (message,) = last(script)["messages"]
    frame = until(script, lambda frame: frame["delivered"] == message["id"])
    assert frame["time"] == message["due"] > 200


def test_the_clock_stops_when_nothing_can_happen():
    assert call("auto", ["cluster n1", "crash n1"]) == {"frames": [], "error": None}
