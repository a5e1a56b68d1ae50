"""An injected event takes the same path as that event otherwise."""

import pytest

from huffleraft import core
from huffleraft.scripts.injected import inject_command
from tests.huffleraft.playground.walks import call, last, lines

LEADER = "cluster n1 n2 n3 lease; elect n1; propose n1; stabilize; read n1; stabilize"


def write(*refs, command=b"text"):
    return inject_command("n1", core.ClientRequested(tuple((ref, command) for ref in refs)))


@pytest.mark.parametrize(
    "command, event",
    [
        ("expire n1 lease", core.TimerExpired(core.Timer.LEASE)),
        ("expire n2 election", core.TimerExpired(core.Timer.ELECTION)),
        ("propose n1", core.ClientRequested(((3, b"3"),))),
        ("propose n2", core.ClientRequested(((3, b"3"),))),
        ("read n2", core.ReadRequested((3,))),
        ("snapshot n1", core.SnapshotTaken(3)),
        ("fail n1 no", core.StorageFailed("no")),
    ],
)
def test_the_page_shows_the_same_as_after_the_command(command, event):
    both = command, inject_command(command.split()[1], event)
    usual, injected = (last(f"{LEADER}; {one}") for one in both)

    assert injected["sentence"].endswith(f". {usual['sentence']}")
    for part in ("calls", "servers", "messages", "requests", "damage"):
        assert injected[part] == usual[part]


def test_an_injected_snapshot_survives_a_restart():
    taken = inject_command("n1", core.SnapshotTaken(3))

    assert last(f"{LEADER}; {taken}; crash n1; restart n1")["servers"][0]["value"] == "x=1"


def test_a_requested_stop_is_no_damage():
    frame = last(f"cluster n1 n2; {inject_command('n2', core.StopRequested('it is time'))}")

    assert frame["damage"] == []
    assert frame["sentence"].endswith("n2 halts on request.")


def test_an_event_without_effects_says_so():
    frame = last(f"cluster n1 n2; {inject_command('n1', core.SnapshotSent('n2', True))}")

    assert frame["sentence"].endswith("It has no effects.")


def test_later_requests_skip_an_injected_ref():
    requests = last(f"{LEADER}; {write(3, 4)}; propose n1; stabilize")["requests"][2:]

    assert [(one["ref"], one["label"], one["state"]) for one in requests] == [
        (3, "write", "ok"),
        (4, "write", "ok"),
        (5, "write x=5", "ok"),
    ]


@pytest.mark.parametrize("refs", [(1,), (7, 7)])
def test_a_ref_cannot_be_used_twice(refs):
    error = call("run", lines(f"{LEADER}; {write(*refs)}"))["error"]

    assert f"another request has the ref {refs[0]}" in error["message"]


def test_a_refused_write_is_not_mistaken_for_an_equal_one():
    cluster = "cluster n1 command_bytes=4 uncommitted_bytes=4; elect n1"

    frame = last(f"{cluster}; {write(1, 2)}")

    assert ([one["state"] for one in frame["requests"]], frame["damage"]) == (["ok", "refused"], [])


def test_a_made_up_snapshot_is_marked_and_does_not_fill_the_log():
    snapshot = core.Snapshot(4000, 1, core.Configuration(("n1", "n2")))
    install = inject_command("n1", core.Received(core.InstallSnapshotRequest("n2", 1, snapshot)))

    frame = last(f"cluster n1 n2; {install}")

    assert frame["has_made_up_message"]
    assert "propose n1" in [move["command"] for move in frame["moves"]]
