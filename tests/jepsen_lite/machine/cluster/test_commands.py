"""A cluster of arbitrary commands, with real processes but without the proxy's process."""

import asyncio
import json
import os
import resource
import signal
import sys
from contextlib import asynccontextmanager

import pytest

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.machine.cluster.leftovers import left_behind
from jepsen_lite.machine.cluster.process import State
from jepsen_lite.machine.cluster.process_events import read_processes
from jepsen_lite.nemeses.inject import heal_all
from jepsen_lite.target import Role, Target
from tests.jepsen_lite.machine.cluster.forking import PROCESSES, Forking, eventually, pids, states
from tests.jepsen_lite.nemeses.fakes import FakeNetwork
from tests.support.ports import reserve_ports

needs_tags = pytest.mark.skipif(sys.platform != "linux", reason="tags need Linux")


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that starts a cluster, runs a coroutine function on it, and stops it."""

    @asynccontextmanager
    async def open_network(*_):
        yield FakeNetwork()

    monkeypatch.setattr("jepsen_lite.machine.cluster.commands.open_network", open_network)

    async def main(target, count, scenario):
        async with CommandCluster.start(target, count, tmp_path) as cluster:
            await scenario(cluster)

    yield lambda target, count, scenario: asyncio.run(main(target, count, scenario))
    assert left_behind(tmp_path) == ()


class Sleeping(Target):
    def __init__(self, **overrides):
        vars(self).update(overrides)

    def commands(self, me, nodes):
        return [["sleep", 600]]


async def become_ready(cluster):
    await cluster.ready(60)
    await cluster.refresh()


@pytest.mark.long
@needs_tags
def test_pause_and_kill_reach_every_process_of_one_node(run):
    async def scenario(cluster):
        await cluster.ready(60)
        hit, spared = (pids(node.dir) for node in cluster.members.values())

        assert await cluster.pause(["n1"]) == {"n1": True}
        assert states(hit) == ["T"] * PROCESSES
        cluster.resume(["n1"])
        await eventually(lambda: "T" not in states(hit))
        assert await cluster.kill(["n1"]) == {"n1": -signal.SIGKILL}

        assert states(hit) == []
        assert len(states(spared)) == PROCESSES
        assert "T" not in states(spared)
        assert cluster.unexpected_ends == []

    run(Forking(), 2, scenario)


@pytest.mark.long
@needs_tags
def test_a_node_that_exits_is_recorded_and_restarted_by_the_healing(run, tmp_path):
    async def scenario(cluster):
        await cluster.ready(60)
        before = pids(cluster.members["n1"].dir)

        os.kill(cluster.nodes["n1"].processes[1].pid, signal.SIGUSR1)
        await eventually(lambda: cluster.running() == () == tuple(cluster.proxy.up))

        assert states(before) == []
        assert [(end.node, end.returncode) for end in cluster.unexpected_ends] == [
            ("n1", -signal.SIGUSR1)
        ]
        await heal_all(cluster)
        assert (cluster.running(), cluster.proxy.up) == (("n1",), {"n1"})
        # A child without a tag could escape if the node were stopped while it starts that child.
        await eventually(lambda: len(pids(cluster.members["n1"].dir)) == 2 * PROCESSES)

    run(Forking(), 1, scenario)

    ends = [(one.name, one.by_harness) for one in read_processes(tmp_path) if one.returncode]
    assert ends[:2] == [("n1", True), ("n1/2", False)]


def test_a_node_that_ignores_sigterm_is_killed_at_the_end(run, tmp_path, monkeypatch):
    monkeypatch.setattr("jepsen_lite.machine.cluster.commands.STOP_SECONDS", 0.01)
    target = Sleeping(
        commands=lambda *_: [["sh", "-c", "trap '' TERM; touch up; exec sleep 600"]],
        ready=lambda node: (node.dir / "up").exists(),
    )

    run(target, 1, become_ready)

    assert read_processes(tmp_path)[-1].returncode == -signal.SIGKILL


@pytest.mark.parametrize("end, code", [("exit 3", "3"), ("kill $$", r"-15 \(SIGTERM\)")])
def test_a_node_that_exits_at_once_is_reported_with_its_output(run, end, code):
    target = Sleeping(
        commands=lambda *_: [["sh", "-c", f"echo no $WHAT; {end}"]],
        environment=lambda _: {"WHAT": "port"},
        ready=lambda _: False,
    )

    with pytest.raises(ClusterNotReady, match=rf"n1 exited with code {code} \(.+\)\n.*\nno port"):
        run(target, 1, become_ready)


@pytest.mark.long
@pytest.mark.parametrize(
    "overrides, message",
    [
        ({"commands": lambda *_: ["sleep", "600"]}, "must return a list of command lines"),
        ({"commands": lambda *_: []}, "must return a list of command lines"),
        ({"commands": lambda *_: [["no-such-server"]]}, "'no-such-server' is not on the PATH"),
        ({"commands": lambda *_: [["./server"]]}, "not an executable file in the node's directory"),
        ({"commands": lambda *_: [["sleep", 600], ["sleep", "\0"]]}, "cannot start n"),
        ({"commands": lambda me, _: [["sleep", 600 / (1 - me.index)]]}, "ZeroDivisionError"),
        ({"environment": lambda _: None}, "must return a dict"),
        ({"prepare": lambda me, _: me.folder}, "no attribute 'folder'"),
        ({"ready": lambda node: node.port}, "no attribute 'port'"),
        ({"leader": lambda nodes: nodes[0].nmae}, "no attribute 'nmae'"),
        ({"leader": lambda _: 0}, "must return a node, its name or None, not 0"),
    ],
)
@needs_tags
def test_a_mistake_in_the_target_is_reported_and_leaves_no_process(run, overrides, message):
    limit = resource.getrlimit(10)

    with pytest.raises(TargetError, match=message):
        run(Sleeping(**overrides), 2, become_ready)

    assert resource.getrlimit(10) == limit


def test_the_leader_is_recorded_and_is_unknown_while_the_hook_fails(run, tmp_path):
    def leader(nodes):
        if len(nodes) == 1:
            raise ConnectionError
        return nodes[1]

    async def scenario(cluster):
        await cluster.refresh()
        assert cluster.leader() == "n2"
        await cluster.kill(["n2"])
        assert cluster.leader() is None
        await cluster.refresh()

    run(Sleeping(leader=leader), 2, scenario)

    lines = (tmp_path / "leaders.jsonl").read_text().splitlines()
    assert [json.loads(line)["leader"] for line in lines] == ["n2", None]


@pytest.mark.long
def test_an_unfinished_replacement_is_completed_by_the_healing(run):
    calls, refusals = [], [ConnectionError("no quorum")]

    def add_member(new, nodes):
        calls.append(("add", new.name, [node.name for node in nodes]))
        if refusals:
            raise refusals.pop()

    target = Sleeping(
        prepare=lambda me, _: calls.append(("prepare", me.name, list(me.dir.iterdir()))),
        remove_member=lambda old, _: calls.append(("remove", old.name, (old.dir / "log").exists())),
        add_member=add_member,
        recovery_seconds=0,
    )

    async def scenario(cluster):
        calls.clear()
        (cluster.members["n2"].dir / "log").touch()
        await cluster.kill(["n2"])

        assert "ConnectionError: no quorum" in await cluster.replace("n2")
        await cluster.restart(["n2"])
        assert cluster.nodes["n2"].state is State.DOWN
        await heal_all(cluster)
        assert cluster.running() == ("n1", "n2", "n3")

    run(target, 3, scenario)

    add = ("add", "n2", ["n1", "n3"])
    assert calls == [("remove", "n2", True), add, add, ("prepare", "n2", [])]


POOL = """
import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
reader, writer = os.pipe()
if not os.fork():
    os.read(reader, 1)
    open("interrupted" if signal.sigpending() else "finished", "w").close()
    sys.exit()
open("up", "w").close()
signal.sigwait([signal.SIGTERM])
os.write(writer, b".")
os.wait()
"""


@pytest.mark.long
@pytest.mark.parametrize(
    "command, grace, code, files",
    [
        ([sys.executable, "-ISc", POOL], 600, 0, {"finished"}),
        (["sh", "-c", '"$0" -ISc "$1"; true', sys.executable, POOL], 600, -15, {"finished"}),
        (["sh", "-c", "trap '' TERM; touch up; sleep 600"], 0.05, -9, set()),
    ],
    ids=["pool", "behind a shell", "deaf"],
)
@needs_tags
def test_sigterm_goes_only_to_the_server_and_sigkill_follows(run, command, grace, code, files):
    async def scenario(cluster):
        folder = cluster.members["n1"].dir
        assert await cluster.until((folder / "up").exists, 60)
        assert await cluster.terminate(["n1"], grace) == {"n1": code}
        assert {path.name for path in folder.iterdir()} == {"up", *files}
        assert not cluster.unexpected_ends

    run(Sleeping(commands=lambda *_: [command]), 1, scenario)


CHAIN = (Role("web", after="api"), Role("api", after=["db"]), Role("db"))


@pytest.mark.long
def test_a_role_waits_for_another_unless_a_fault_keeps_that_one_down(run):
    events = []

    def commands(me, _nodes):
        events.append(me.role)
        return [["sleep", 600]]

    def ready(node):
        events.append(f"{node.role}?")
        return events[-1] == events[-2]

    async def scenario(cluster):
        await cluster.kill(cluster.nodes)
        await cluster.restart(cluster.nodes)
        await cluster.kill(cluster.nodes)
        await cluster.restart(["n2"])

    run(Sleeping(roles=CHAIN, commands=commands, ready=ready), 3, scenario)
    assert events == ["db", "db?", "db?", "api", "api?", "api?", "web"] * 2 + ["api"]


@pytest.mark.long
@pytest.mark.parametrize("forms", [False, True])
def test_a_role_waits_for_one_that_was_restarted_before_it_but_only_once(run, forms, monkeypatch):
    monkeypatch.setattr("jepsen_lite.machine.cluster.start_order.bound_ports", lambda *_: {1, 2})
    events = []

    def commands(me, _nodes):
        events.append(me.role)
        return [["sleep", 600]]

    def ready(node):
        events.append(f"{node.role}?")
        return events[-1] == events[-2]

    async def scenario(cluster):
        events.clear()
        for node in ("n2", "n1", "n1"):
            await cluster.kill([node])
            await cluster.restart([node])

    hooks = {"form_cluster": lambda _: None} if forms else {}
    run(Sleeping(roles=CHAIN[1:], commands=commands, ready=ready, **hooks), 2, scenario)
    assert events == ["db", "db?", "db?", "api", "api"]


RECOVERING = """
import pathlib, socket, sys
pathlib.Path("/proc/self/comm").write_text(sys.argv[1])
server = socket.create_server(("127.0.0.1", int(sys.argv[2])))
for response in (*[bytes.fromhex(sys.argv[3])] * 2, b"R"):
    with server.accept()[0] as connection:
        connection.recv(1024)
        pathlib.Path("latest").write_bytes(response)
        connection.sendall(response)
server.accept()
"""


@pytest.mark.long
@pytest.mark.parametrize(
    "program, response",
    [
        ("postgres", b"E\0\0\0\x58SFATAL\0VFATAL\0C57P03\0Mthe database system is starting up\0"),
        ("redis-server", b"-LOADING Redis is loading the dataset in memory\r\n"),
    ],
    ids=["postgres", "redis"],
)
@needs_tags
def test_a_database_is_not_up_while_it_recovers(run, program, response, monkeypatch):
    seen = []

    def commands(me, nodes):
        if me.role == "db":
            return [[sys.executable, "-ISc", RECOVERING, program, port, response.hex()]]
        seen.extend(path.read_bytes() for path in nodes[1].dir.glob("latest"))
        return [["sleep", 600]]

    (port,) = reserve_ports(1)
    for name in ("listen", "public"):
        monkeypatch.setattr(FakeNetwork, name, lambda *_: {"client": port})
    run(Sleeping(roles=CHAIN[1:], commands=commands), 2, become_ready)
    assert seen == [b"R"]


@pytest.mark.long
def test_a_role_that_cannot_start_names_the_role_that_it_waited_for(run):
    target = Sleeping(roles=CHAIN, commands=lambda *_: [["false"]], ready=lambda _: False)
    with pytest.raises(TargetError, match=r"api waits for db \(n3\), but it has exited"):
        run(target, 3, become_ready)


@pytest.mark.long
def test_only_an_excused_node_is_restarted_without_being_reported(run, monkeypatch):
    monkeypatch.setattr("jepsen_lite.machine.cluster.supervisor.EXCUSED_SECONDS", 0)

    async def scenario(cluster):
        cluster.supervisor.excuse(["n1"])
        for node in cluster.nodes.values():
            node.processes[0].kill()
            await node.gone()
        assert await cluster.until(lambda: cluster.running() == ("n1",), 60)
        assert [end.node for end in cluster.unexpected_ends] == ["n2"]
        assert cluster.supervisor.unstable() == []

    run(Sleeping(), 2, scenario)


def test_an_exit_names_its_command_and_its_cause_but_no_argument(run):
    async def scenario(cluster):
        await eventually(lambda: cluster.unexpected_ends)
        assert cluster.unexpected_ends[0].why == (
            'exited unexpectedly with code 2 (sh, command 2 of 2), after it logged "panic: torn"'
        )

    commands = [["sleep", 600], ["/bin/sh", "-c", "echo panic: torn; seq 99; exit 2", "secret"]]
    run(Sleeping(commands=lambda *_: commands), 1, scenario)
