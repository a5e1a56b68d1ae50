"""If the reader of a node's log stalls, log lines are dropped but the node keeps working."""

import os
import signal
import threading
import time
from contextlib import suppress

import pytest

from huffleraft.system import log_stream
from huffleraft.system.log_stream import LogStream
from tests.support.fork_server import Forked
from tests.support.nodes import FAST, ask, make_layout
from tests.support.processes import TIMEOUT


@pytest.fixture
def pipe(monkeypatch):
    monkeypatch.setattr(log_stream, "_PROMPT_SECONDS", TIMEOUT)
    reading, writing = os.pipe()
    with os.fdopen(reading, "rb") as reader, os.fdopen(writing, "wb"):
        yield reader, writing


def fill(file):
    size = 0
    os.set_blocking(file, False)
    with suppress(BlockingIOError):
        while True:
            size += os.write(file, bytes(4096))
    os.set_blocking(file, True)
    return size


@pytest.mark.usefixtures("pipe")
def test_a_line_is_in_the_file_when_the_call_returns_so_a_kill_loses_nothing(tmp_path):
    with (tmp_path / "log").open("wb") as file:
        stream = LogStream(file.fileno(), str)
        for lines in range(1, 100):
            stream.write(b"line\n")
            assert os.fstat(file.fileno()).st_size == 5 * lines


@pytest.mark.parametrize("is_blocking", [True, False])
def test_lines_are_queued_and_then_dropped_and_counted(is_blocking, pipe, monkeypatch):
    monkeypatch.setattr(log_stream, "_QUEUED_BYTES_MAX", 6)
    reader, file = pipe
    size, stream = fill(file), LogStream(file, "dropped {}".format)
    os.set_blocking(file, is_blocking)
    for number in range(10):
        stream.write(b"%d\n" % number)
    assert stream.dropped == 7
    reader.read(size)
    assert stream.drain(TIMEOUT)
    stream.write(b"end\n")
    assert reader.read1() == b"0\n1\n2\ndropped 7\nend\n"


def test_a_file_that_hangs_is_waited_for_only_once(pipe, monkeypatch):
    stream, responds, waits = LogStream(pipe[1], str), threading.Event(), []
    monkeypatch.setattr(stream, "_write_all", lambda _: responds.wait())
    monkeypatch.setattr(stream, "drain", waits.append)
    for _ in range(3):
        stream.write(b"line\n")
    responds.set()
    assert LogStream.drain(stream, TIMEOUT)
    assert len(waits) == 1


def test_lines_for_a_closed_pipe_are_counted(pipe):
    pipe[0].close()
    stream = LogStream(pipe[1], str)
    stream.write(b"one\ntwo\n")
    assert stream.dropped == 2


@pytest.mark.long
def test_a_node_whose_output_is_blocked_serves_and_stops_and_another_fails(pipe, tmp_path):
    fill(pipe[1])
    (address,) = make_layout(1, tmp_path).addresses.values()
    command = ["serve", "--data-dir", str(tmp_path / "n1"), "--listen", address, "--create", *FAST]
    streams = [pipe[0].fileno(), pipe[1], pipe[1]]
    nodes, deadline, code = [Forked(command, os.environ, streams)], time.time() + TIMEOUT, 0
    try:
        while code != 200 and time.time() < deadline:
            with suppress(OSError):
                code, _ = ask("PUT", f"http://{address}/v1/kv/a", b"1")
        assert code == 200
        nodes.append(Forked(command, os.environ, streams))
        assert nodes[1].wait(TIMEOUT) == 15
        nodes[0].send_signal(signal.SIGTERM)
        assert nodes[0].wait(TIMEOUT) == 0
    finally:
        for node in nodes:
            node.kill()
