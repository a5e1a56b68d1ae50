"""A real `serve` process reports when it is ready, stops on request, and loses no data."""

import json
import signal
import socket
from pathlib import Path

import pytest

from jepsen_lite.machine.cluster.process_state import is_stopped
from tests.huffleraft.node.tls import certificates
from tests.support.nodes import ALONE, NOWHERE, alone, ask, stop, three_with_one_leader
from tests.support.processes import TIMEOUT, Running


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_a_restarted_node_reads_back_what_it_acknowledged(backend: str, tmp_path: Path) -> None:
    with alone(tmp_path, "--backend", backend) as (running, address):
        first = running.ready()
        status, _ = ask("PUT", f"http://{address}/v1/kv/a%2Fb", b"hello")
        assert status in {200, 201, 204}, status
        stop(running)

    with alone(tmp_path, "--backend", backend) as (running, address):
        second = running.ready()
        assert ask("GET", f"http://{address}/v1/kv/a%2Fb") == (200, b"hello")
        stop(running, signal.SIGINT)

    assert (first["id"], first["advertise"]) == ("n1", NOWHERE)
    assert int(second["boot"]) == int(first["boot"]) + 1


def test_a_killed_node_reads_back_what_it_acknowledged(tmp_path: Path) -> None:
    with alone(tmp_path) as (running, address):
        for number in range(20):
            ask("PUT", f"http://{address}/v1/kv/{number}", str(number).encode())
        running.send(signal.SIGKILL)
        assert running.end() == -signal.SIGKILL

    with alone(tmp_path) as (running, address):
        for number in range(20):
            url = f"http://{address}/v1/kv/{number}"
            assert ask("GET", url) == (200, str(number).encode())
        stop(running)


def test_listening_beyond_loopback_needs_insecure(tmp_path: Path) -> None:
    """The address belongs to no machine, so a node that gets past the check fails to bind it."""
    for flags, code, advice in [
        ((), 16, "--insecure"),
        (("--insecure", "--create"), 27, "cannot listen"),
    ]:
        with Running("serve", "--data-dir", tmp_path, "--listen", "192.0.2.1:0", *flags) as running:
            assert running.end() == code, running.report()
            assert advice in running.error_line()


@pytest.mark.long
def test_an_initial_member_may_take_its_id_from_its_certificate(tmp_path: Path) -> None:
    files = certificates.node("n1")
    tls = ("--tls-ca", files.authority, "--tls-cert", files.certificate, "--tls-key", files.key)
    for member, code in (("n2", 16), ("n1", 0)):
        options = ("--bootstrap", f"{member}={NOWHERE}", "--listen", "127.0.0.1:0", "--create")
        with Running("serve", "--data-dir", tmp_path / "node", *options, *tls) as running:
            if code:
                assert running.end() == code, running.report()
                assert "n1 is not in the bootstrap list (n2)" in running.error_line()
            else:
                assert running.ready()["id"] == "n1"
                stop(running)


def test_a_second_process_on_one_directory_is_refused_and_the_first_continues(
    tmp_path: Path,
) -> None:
    with alone(tmp_path) as (first, address):
        with Running("serve", "--data-dir", tmp_path, *ALONE) as second:
            assert second.end() == 10, second.report()
            assert f"{tmp_path} is in use by" in second.error_line()
        assert ask("PUT", f"http://{address}/v1/kv/k", b"v")[0] < 300
        stop(first)


def test_another_id_on_a_directory_is_refused_and_the_error_names_both(tmp_path: Path) -> None:
    with alone(tmp_path) as (running, _):
        stop(running)

    other = ("--id", "n2", "--bootstrap", f"n2={NOWHERE}", "--listen", "127.0.0.1:0")
    with Running("serve", "--data-dir", tmp_path, *other) as running:
        assert running.end() == 13, running.report()
        assert "has node id 'n1', but 'n2' was given" in running.error_line()


@pytest.mark.long
def test_a_stop_responds_to_pending_requests_within_five_seconds(tmp_path: Path) -> None:
    with three_with_one_leader(tmp_path) as nodes:
        address = nodes["n1"].ready()["listen"]
        status, body = ask("GET", f"http://{address}/v1/status")
        assert status == 200, body
        leader = json.loads(body)["leader"]
        address = nodes[leader].ready()["listen"]
        for node, running in nodes.items():
            if node != leader:
                running.send(signal.SIGSTOP)
        host, _, port = address.rpartition(":")
        with socket.create_connection((host, int(port)), timeout=TIMEOUT) as held:
            held.sendall(
                b"PUT /v1/kv/held?timeout=60 HTTP/1.1\r\n"
                b"Host: localhost\r\nContent-Length: 1\r\n\r\nx"
            )
            nodes[leader].line(" write r")  # the write is now pending
            nodes[leader].send(signal.SIGTERM)
            assert nodes[leader].end(within=5 + 5) == 0, nodes[leader].report()
            response = held.recv(1000)
        assert response.startswith((b"HTTP/1.1 503", b"HTTP/1.1 504")), response


def test_a_second_signal_makes_the_process_exit_at_once(tmp_path: Path) -> None:
    with alone(tmp_path) as (running, _):
        # Both signals are queued while the process is stopped, so they arrive together.
        running.send(signal.SIGSTOP)
        while is_stopped(running.process.pid) is False:
            pass
        running.send(signal.SIGINT)
        running.send(signal.SIGTERM)
        running.send(signal.SIGCONT)

        assert running.end() in {130, 143}, running.report()

    with alone(tmp_path) as (running, _):  # the directory is undamaged
        stop(running)


def test_with_log_json_every_line_is_one_object(tmp_path: Path) -> None:
    with alone(tmp_path, "--log", "json", "--log-level", "debug") as (running, address):
        ask("PUT", f"http://{address}/v1/kv/a", b"1")
        stop(running)

    lines = [json.loads(line) for line in running.err]
    assert lines
    for line in lines:
        assert list(line) == ["time", "level", "logger", "node", "term", "message"]
    assert {"DEBUG", "INFO"} <= {line["level"] for line in lines}
    assert {"huffleraft.node", "huffleraft.store"} <= {line["logger"] for line in lines}
    assert {line["node"] for line in lines} == {"n1"}
    assert (lines[-1]["message"], lines[-1]["term"]) == ("stopped", 2)
