"""`huffleraft dev` runs a cluster, prints commands that work, and leaves nothing behind."""

import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.nodes import ask, first_port
from tests.support.processes import TIMEOUT, Running


def pids_of(dev: Running, count: int) -> dict[str, int]:
    """Return the process id of each node, as `dev` prints it."""
    dev.line("Ctrl-C stops the cluster")
    found = [
        re.fullmatch(r"dev: (n\d) is listening at \S+, process (\d+)", line) for line in dev.out
    ]
    pids = {match[1]: int(match[2]) for match in found if match}
    assert len(pids) == count, dev.report()
    return pids


def is_gone(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


def curl_lines(dev: Running) -> list[list[str]]:
    return [shlex.split(line) for line in dev.out if line.startswith("  curl ")]


def curl(*words: str) -> subprocess.CompletedProcess[str]:
    command = [words[0], "--silent", "--show-error", "--fail", "--max-time", "30", *words[1:]]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT)


@pytest.mark.long
def test_the_commands_it_prints_work_and_a_dead_node_is_named() -> None:
    with Running("dev", "-n", "3", first_port(3)) as dev:
        pids = pids_of(dev, 3)
        outcomes = [curl(*line) for line in curl_lines(dev)]
        assert [one.returncode for one in outcomes] == [0] * 5, (outcomes, dev.report())
        put, get, swap, delete, status = outcomes
        assert (get.stdout, delete.stdout) == ("hello", "")
        assert '"version":1' in put.stdout
        assert '"version":2' in swap.stdout
        assert '"leader"' in status.stdout
        assert curl(*curl_lines(dev)[1]).returncode == 22  # 404, because the key was deleted

        os.kill(pids["n2"], signal.SIGKILL)
        dev.line("n2 died (killed by SIGKILL)")
        dev.line("its last lines:")
        again = shlex.split(dev.line("to start it again:").partition("again:")[2])
        assert "n2" in again

        data = Path(dev.line("the data is in").rpartition(" ")[2])
        assert (data / "n2").is_dir()
        dev.send(signal.SIGINT)
        assert dev.end() == 0, dev.report()
        assert all(is_gone(pid) for pid in pids.values())
        assert not data.exists()
        noise = ("connection from n", "no link to", "SQLite", "a second signal")
        logged = [line for line in dev.out if re.match(r"n\d \| ", line)]
        assert logged
        assert not [line for line in logged if any(word in line for word in noise)]


@pytest.mark.long
def test_with_forward_no_node_redirects() -> None:
    with Running("dev", "-n", "2", first_port(2), "--forward") as dev:
        pids_of(dev, 2)
        for node in ("n1", "n2"):
            address = dev.line(f"dev: {node} is listening at").split()[5].rstrip(",")
            assert ask("PUT", f"http://{address}/v1/kv/{node}", b"1")[0] == 200
        dev.send(signal.SIGINT)
        assert dev.end() == 0, dev.report()


@pytest.mark.long
def test_a_secure_cluster_accepts_the_printed_commands_and_refuses_plain_http() -> None:
    with Running("dev", "-n", "2", first_port(2), "--secure") as dev:
        pids_of(dev, 2)
        commands = [line for line in dev.out if line.startswith(("  export ", "  curl "))]
        script = "\n".join(["set -e", *commands, "huffleraft kv put greeting again"])
        script = script.replace("  curl ", "curl --silent --show-error --fail ")
        address = commands[1].partition("https://")[2].partition("/")[0]
        environment = {
            **os.environ,
            "HUFFLERAFT_ENDPOINTS": address,
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        }
        done = subprocess.run(
            ["sh", "-c", script], env=environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, (done, dev.report())
        assert '"leader"' in done.stdout
        plain = curl("curl", f"http://{address}/v1/kv/greeting")
        assert plain.returncode == 22
        assert "403" in plain.stderr
        dev.send(signal.SIGINT)
        assert dev.end() == 0, dev.report()


@pytest.mark.long
def test_a_class_is_replicated_and_its_methods_are_shown() -> None:
    with Running(
        "dev", "-n", "1", first_port(1), "--machine", "tests.huffleraft.node.classes.classes:Notes"
    ) as dev:
        pids_of(dev, 1)
        read, write, _ = curl_lines(dev)
        assert "[TEXT]" in write
        written = curl(*(word.replace("TEXT", '"hello"') for word in write))
        assert written.returncode == 0, dev.report()
        assert curl(*read).stdout == '"hello"\n'
        dev.send(signal.SIGINT)
        assert dev.end() == 0, dev.report()


@pytest.mark.long
def test_kept_data_is_read_back_by_the_next_cluster(tmp_path: Path) -> None:
    outputs: list[str] = []
    for option, command in (("--data-dir", 0), ("--data", 1)):
        with Running("dev", "-n", "1", first_port(1), option, tmp_path) as dev:
            pids_of(dev, 1)
            outcome = curl(*curl_lines(dev)[command])
            assert outcome.returncode == 0, (outcome, dev.report())
            outputs.append(outcome.stdout)
            dev.send(signal.SIGTERM)
            assert dev.end() == 0, dev.report()
    assert outputs[1] == "hello"


@pytest.mark.long
def test_a_second_ctrl_c_kills_a_node_that_does_not_stop() -> None:
    with Running("dev", "-n", "1", first_port(1)) as dev:
        pids = pids_of(dev, 1)
        os.kill(pids["n1"], signal.SIGSTOP)
        dev.send(signal.SIGINT)
        dev.line("stopping; press Ctrl-C again to stop immediately")
        dev.send(signal.SIGINT)
        assert dev.end() == 130, dev.report()
        assert is_gone(pids["n1"])


@pytest.mark.long
def test_a_node_that_cannot_start_stops_the_cluster_and_its_error_is_shown(tmp_path: Path) -> None:
    (tmp_path / "n2").touch()
    with Running("dev", "-n", "2", first_port(2), "--data-dir", tmp_path) as dev:
        assert dev.end() == 14, dev.report()
        dev.line("n2 died (exit code 14)")
        dev.line("cannot be used as a data directory")
        dev.line("all nodes have stopped")
