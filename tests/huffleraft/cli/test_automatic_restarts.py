"""A halted node that is restarted with the systemd unit's command has its data, or stays down.

The tests restart it whatever its exit code, as a container runtime does. They also check that the
unit would not have repeated a start that cannot succeed.
"""

import json
import os
import re
import shutil
import signal
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from subprocess import TimeoutExpired

import pytest

from huffleraft.errors.exits import Exit, Restart
from huffleraft.node.store.directory import DATABASE, WAL
from tests.support.nodes import FAST, ask, make_layout, stop
from tests.support.processes import TIMEOUT, Running, run_for_text

ROOT = Path(__file__).parents[3]
UNIT = dict(re.findall(r"(?m)^(\w+)=(.*)", (ROOT / "examples/huffleraft.service").read_text()))
FINAL = {int(code) for code in UNIT["RestartPreventExitStatus"].split()}


class Service:
    def __init__(self, name, layout, stack):
        self.name, self.address, self._stack = name, layout.addresses[name], stack
        self.data = layout.data_dir / f"volume-{name}" / "data"
        self.config = layout.data_dir / f"{name}.toml"
        self.config.write_text(
            f'id = "{name}"\nlisten = "{self.address}"\ndata-dir = "{self.data}"\n'
            f'bootstrap = "{layout.bootstrap}"\n'
        )

    def start(self, *flags):
        words = [self.config if one == "node.toml" else one for one in UNIT["ExecStart"].split()]
        self.running = self._stack.enter_context(Running(*words[1:], *FAST, *flags))
        return self

    def kill(self):
        self.running.send(signal.SIGKILL)
        self.running.end()

    def responses(self, method, path, body=None):
        """Repeat a request for as long as the process runs."""
        deadline = time.monotonic() + TIMEOUT
        while self.running.process.poll() is None:
            assert time.monotonic() < deadline, self.running.report()
            with suppress(OSError):
                yield ask(method, f"http://{self.address}{path}", body)
            with suppress(TimeoutExpired):
                self.running.process.wait(0.05)

    def key(self, method, body=None):
        responses = self.responses(method, "/v1/kv/key?leader=forward", body)
        return next((one for one in responses if one[0] < 500), (None, self.running.report()))

    def stays_down(self, codes, *flags):
        assert codes <= FINAL
        for _ in range(2):
            assert all(code != 200 for code, _ in self.start(*flags).responses("GET", "/readyz"))
            assert self.running.end() in codes, self.running.report()
            assert self.running.error_line()


@pytest.fixture
def cluster(tmp_path):
    def bootstrap(size):
        layout = make_layout(size, tmp_path)
        nodes = [Service(name, layout, stack).start("--create") for name in layout.addresses]
        assert nodes[0].key("PUT", b"1")[0] == 200
        assert [node.key("GET") for node in nodes] == [(200, b"1")] * size
        return nodes

    with ExitStack() as stack:
        yield bootstrap


def test_the_unit_restarts_exactly_the_exits_that_a_restart_may_cure():
    assert {row.code for row in Exit if row.restart is Restart.NEVER} == FINAL
    assert not {row.code for row in Exit if row.restart is Restart.MAY_HELP} & FINAL
    assert (UNIT["Restart"], UNIT["StartLimitIntervalSec"]) == ("on-failure", "0")


@pytest.mark.full
@pytest.mark.parametrize(
    "change, code",
    [
        (shutil.rmtree, 25),
        (lambda data: (data / DATABASE).unlink(), 11),
        (lambda data: os.truncate(data / WAL, 0), 11),
        (lambda data: (data / WAL).unlink(), None),
    ],
    ids=["directory deleted", "database deleted", "log truncated", "log deleted"],
)
def test_a_node_whose_files_changed_never_comes_back_empty(change, code, cluster):
    (node,) = cluster(1)
    change(node.data)
    assert node.running.end() == 20
    if code is None:
        assert node.start().key("GET") == (200, b"1")
    else:
        node.stays_down({code})


@pytest.mark.full
def test_a_node_whose_files_were_replaced_with_older_ones_stays_down(cluster, tmp_path):
    (node,) = cluster(1)
    stop(node.running)
    old = shutil.copytree(node.data, tmp_path / "old")
    assert node.start().key("PUT", b"2")[0] == 200
    node.running.send(signal.SIGSTOP)
    shutil.rmtree(node.data)
    old.rename(node.data)
    node.running.send(signal.SIGCONT)
    assert node.running.end() == 20
    node.stays_down({24})


@pytest.mark.full
@pytest.mark.parametrize("is_removed", [False, True])
def test_the_writes_of_a_contradicted_node_can_be_restored(cluster, tmp_path, is_removed):
    *majority, witness = cluster(3)
    for node in majority:
        node.running.send(signal.SIGSTOP)
        shutil.copytree(node.data, tmp_path / f"old-{node.name}")
        node.running.send(signal.SIGCONT)
    assert witness.key("PUT", b"2")[0] == 200
    assert witness.key("GET") == (200, b"2")
    stop(witness.running)
    for node in majority:
        node.kill()
        shutil.rmtree(node.data)
        (tmp_path / f"old-{node.name}").rename(node.data)
    for node in majority:
        node.start()
    assert majority[0].key("GET") == (200, b"1")
    if is_removed:
        run_for_text("cluster", "remove", witness.name, "--endpoints", majority[0].address)
    else:
        # Without a write, their log may be a prefix of the witness's log, and contradict nothing.
        assert majority[0].key("PUT", b"3")[0] == 200
        assert [node.key("GET") for node in majority] == [(200, b"3")] * 2
    assert witness.start().running.end() == 26
    for node in majority:
        node.kill()
    witness.stays_down({26})

    saved = tmp_path / "saved"
    run_for_text(
        "restore", "--from-data-dir", witness.data, "--data-dir", saved, "--id=m1", "--force"
    )
    assert witness.start("--data-dir", saved, "--id=m1").key("GET") == (200, b"2")


@pytest.mark.full
def test_a_pod_without_an_id_in_its_command_returns_after_losing_its_volume(cluster):
    first, _, pod = cluster(3)
    pod.kill()
    pod.config.write_text(pod.config.read_text().partition("\n")[2])
    shutil.rmtree(pod.data)
    assert pod.start().running.end() == 25
    run_for_text("cluster", "remove", pod.name, "--endpoints", first.address)
    pod.start("--id", "n3-b", "--join", first.address)
    statuses = (json.loads(body) for _, body in pod.responses("GET", "/v1/status"))
    assert any("n3-b" in status["configuration"]["voters"] for status in statuses)
    pod.kill()
    assert pod.start().key("GET") == (200, b"1")


@pytest.mark.full
def test_a_node_whose_volume_is_missing_stays_down_until_it_is_back(cluster, tmp_path):
    (node,) = cluster(1)
    away = node.data.parent.rename(tmp_path / "away")
    node.running.line("until its path works again")
    node.kill()
    node.stays_down({25})
    assert not node.data.parent.exists()
    away.rename(node.data.parent)
    assert node.start().key("GET") == (200, b"1")


@pytest.mark.full
def test_an_old_copy_a_wiped_member_and_a_removed_member_stay_down(cluster, tmp_path):
    first, second, node = cluster(3)
    stop(node.running)
    old = shutil.copytree(node.data, tmp_path / "old")
    stop(second.running)  # so that the next write needs the acknowledgement of `node`
    assert node.start().key("PUT", b"2")[0] == 200
    assert second.start().key("GET") == (200, b"2")
    run_for_text("cluster", "transfer", first.name, "--endpoints", first.address)
    assert node.key("GET") == (200, b"2")
    node.kill()
    latest = node.data.rename(tmp_path / "latest")

    old.rename(node.data)
    node.stays_down({24})
    shutil.rmtree(node.data)
    node.stays_down({17, 22, 24}, "--join", first.address)
    shutil.rmtree(node.data, ignore_errors=True)
    latest.rename(node.data)
    assert node.start().key("GET") == (200, b"2")

    run_for_text("cluster", "remove", node.name, "--endpoints", first.address)
    assert node.running.end() == 19
    node.stays_down({19})
    assert first.key("GET") == (200, b"2")


@pytest.mark.full
def test_a_wiped_majority_stays_down_and_is_reported_if_all_are_bootstrapped_again(cluster):
    def identity(node):
        statuses = (json.loads(body) for _, body in node.responses("GET", "/v1/status"))
        return next(one["cluster_identity"] for one in statuses if one["cluster_identity"])

    survivor, *wiped = cluster(3)
    before = identity(survivor)
    stop(survivor.running)
    for node in wiped:
        node.kill()
        shutil.rmtree(node.data)
    wiped[0].stays_down({25})

    kept = survivor.data.rename(survivor.data.with_name("kept"))
    for node in (*wiped, survivor):
        node.start("--create")
    assert identity(wiped[0]) == identity(wiped[1]) != before
    survivor.kill()
    shutil.rmtree(survivor.data)
    kept.rename(survivor.data)
    metrics = survivor.start().responses("GET", "/metrics")
    assert any(b"huffleraft_refused_peers 2" in body for _, body in metrics)
    status = run_for_text("cluster", "status", "--endpoints", survivor.address, "--timeout", "20")
    assert status.returncode == 32, status
    assert "more than one cluster" in status.stderr
    assert ask("GET", f"http://{survivor.address}/readyz")[0] == 503
