"""Patroni runs PostgreSQL with huffleraft as its store, as `examples/patroni` shows."""

import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from examples.patroni.__main__ import DATABASES, PORTS
from examples.patroni.databases import HOST, missing
from tests.support.nodes import ask
from tests.support.ports import reserve_ports

pytestmark = [pytest.mark.full, pytest.mark.timeout(400)]

PORT_COUNT = 24
"""The benchmark and the example use ports up to 23 above their first."""


@pytest.fixture(autouse=True)
def _programs() -> None:
    if (sentence := missing()) is not None:
        pytest.skip(sentence)


def test_no_commit_is_lost_when_the_stores_leader_dies_and_when_the_primary_does() -> None:
    from benchmarks.patroni import Fault, cluster  # noqa: PLC0415  # what it wants may be missing
    from benchmarks.patroni_store import huffleraft  # noqa: PLC0415

    with cluster(huffleraft, reserve_ports(PORT_COUNT)[0], Fault.PRIMARY) as met:
        met.await_healthy()
        first = met.find_primary()
        met.inject(Fault.STORE)
        met.await_healthy()
        assert met.find_primary() == first
        met.inject(Fault.PRIMARY)
        met.await_healthy()
        assert met.find_primary() != first
        assert met.writer.lost() == 0


def test_the_example_has_its_primary_killed_once_another_can_take_over() -> None:
    root, ports = Path(__file__).parents[2], reserve_ports(PORT_COUNT)
    reserved = dict(enumerate(ports, start=min(PORTS)))
    source = (root / "examples/patroni/__main__.py").read_text("utf-8")
    source = re.sub("|".join(map(str, PORTS)), lambda port: str(reserved[int(port[0])]), source)
    command = [sys.executable, "-c", source]
    with subprocess.Popen(command, cwd=root, stdout=subprocess.PIPE, text=True) as example:
        _, told, invited = (example.stdout.readline() for _ in range(3))
        apis = [reserved[port + 10] for port in DATABASES.values()]
        able = [ask("GET", f"http://{HOST}:{port}/sync")[0] for port in apis]
        example.send_signal(signal.SIGINT)
        last = example.stdout.read()
    assert "is the primary" in told
    assert "kill -9" in invited
    assert 200 in able
    assert last == "All processes have stopped.\n"
    for port in ports:
        socket.create_server((HOST, port)).close()
