"""The command lines of `Target.once`."""

import threading

import pytest

from jepsen_lite.errors import StartFailed, TargetError
from jepsen_lite.target import Role
from tests.jepsen_lite.machine.cluster.test_commands import Sleeping, become_ready, needs_tags, run

__all__ = ["run"]

pytestmark = pytest.mark.long


def test_they_run_in_order_between_the_dependency_and_the_role_and_never_again(run, tmp_path):
    events, asking = tmp_path / "events", threading.Lock()

    def note(text):
        with events.open("a") as file:
            file.write(f"{text}\n")
        return True

    def ready(_me):
        with asking:  # Both nodes that wait for the database ask it, each in its own thread.
            return "db?" in events.read_text() or note("db?")

    def once(me, _nodes):
        note(f"once {me.name}")
        script = f'echo "$0 $WHO $(cat mine)" | tee -a {events}'
        return [["sh", "-c", script, step] for step in ("first", "second") if me.role == "web"]

    async def scenario(cluster):
        await cluster.kill(["n1", "n2"])
        await cluster.restart(["n1", "n2"])
        assert cluster.unexpected_ends == []
        assert cluster.nodes["n1"].log.read_text() == "first n1 0\nsecond n1 0\n"

    target = Sleeping(
        roles=(Role("web", nodes=2, after="db"), Role("db")),
        prepare=lambda me, _: (me.dir / "mine").write_text(str(me.index)),
        once=once,
        commands=lambda me, _: note(me.role) and [["sleep", 600]],
        environment=lambda me: {"WHO": me.name},
        ready=ready,
    )
    run(target, 3, scenario)

    expected = ["once n3", "db", "db?", "once n1", "first n1 0", "second n1 0", *["web"] * 4]
    assert events.read_text().splitlines() == expected


@needs_tags
def test_what_they_leave_behind_is_killed_before_the_node_starts(run):
    async def scenario(cluster):
        assert len(cluster.nodes["n1"].family()) == 1

    run(Sleeping(once=lambda *_: [["sh", "-c", "setsid sleep 600 &"]]), 1, scenario)


def test_a_failure_stops_the_start_with_its_code_and_its_cause(run, tmp_path):
    lines = [["sh", "-c", "echo Error: no table; seq 99; exit 3"], ["touch", tmp_path / "later"]]
    target = Sleeping(once=lambda *_: lines, commands=lambda *_: pytest.fail("a node started"))

    why = r'in once\(\) for n1, sh exited with code 3, after it logged "Error: no table"\nThe log'
    with pytest.raises(StartFailed, match=why):
        run(target, 2, become_ready)
    assert not (tmp_path / "later").exists()


def test_they_have_start_seconds_to_finish(run):
    target = Sleeping(once=lambda *_: [["sleep", 600]])

    async def shorten(_):
        target.start_seconds = 0.05  # the calls before this one keep the default timeout
        return {}

    target.environment = shorten
    with pytest.raises(StartFailed, match=r"sleep was still running after 0.05 s \(start_sec"):
        run(target, 1, become_ready)


def test_a_single_command_line_is_a_mistake(run):
    with pytest.raises(TargetError, match=r"once\(\) must return a list of command lines"):
        run(Sleeping(once=lambda *_: ["migrate", "up"]), 1, become_ready)
