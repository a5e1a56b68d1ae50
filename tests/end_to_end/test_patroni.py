"""Patroni runs PostgreSQL with huffleraft as its store, as `examples/patroni` shows."""

import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from examples.patroni.__main__ import DATABASES, PORTS
from examples.patroni.databases import HOST, missing
from tests.support.nodes import ask

pytestmark = [pytest.mark.full, pytest.mark.timeout(400)]


@pytest.fixture(autouse=True)
def _programs() -> None:
    if (sentence := missing()) is not None:
        pytest.skip(sentence)


def test_no_commit_is_lost_when_the_stores_leader_dies_and_when_the_primary_does() -> None:
    from benchmarks.patroni import Fault, cluster  # noqa: PLC0415  # what it wants may be missing
    from benchmarks.patroni_store import huffleraft  # noqa: PLC0415

    first_port = int(os.environ["HUFFLERAFT_FIRST_PORT"])
    with cluster(huffleraft, first_port, Fault.PRIMARY) as met:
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
    command = [sys.executable, "-m", "examples.patroni"]
    root = Path(__file__).parents[2]
    with subprocess.Popen(command, cwd=root, stdout=subprocess.PIPE, text=True) as example:
        _, told, invited = (example.stdout.readline() for _ in range(3))
        able = [ask("GET", f"http://{HOST}:{port + 10}/sync")[0] for port in DATABASES.values()]
        example.send_signal(signal.SIGINT)
        last = example.stdout.read()
    assert "is the primary" in told
    assert "kill -9" in invited
    assert 200 in able
    assert last == "All processes have stopped.\n"
    for port in PORTS:
        socket.create_server((HOST, port)).close()
