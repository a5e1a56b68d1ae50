"""Unwritable output is reported with one line and an exit code that no result uses."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryFile

import pytest

from huffleraft.system.standard_streams import BROKEN_PIPE, UNWRITABLE, _StandardOutput
from tests.support.fork_server import Forked
from tests.support.nodes import ALONE
from tests.support.processes import TIMEOUT

FULL = Path("/dev/full")
full_disk = pytest.mark.skipif(
    not FULL.exists(), reason="only Linux has a disk that is always full"
)

COMMANDS = [["--help"], ["--version"], ["config", "show"], ["config", "show", "-o", "json"]]


@contextlib.contextmanager
def pipe_without_reader() -> Iterator[int]:
    reading, writing = os.pipe()
    os.close(reading)
    yield writing
    os.close(writing)


def run_with_output(args: list[str], out: int) -> tuple[int, str]:
    """Run `huffleraft ARGS...` writing to *out*, and return its exit code and standard error."""
    with Path(os.devnull).open("rb") as nothing, TemporaryFile() as err:
        code = Forked(args, os.environ, (nothing.fileno(), out, err.fileno())).wait(TIMEOUT)
        err.seek(0)
        return code, err.read().decode()


@pytest.mark.long
@full_disk
@pytest.mark.parametrize("args", COMMANDS, ids=" ".join)
def test_a_full_disk_is_reported_in_one_line(args: list[str]) -> None:
    with FULL.open("wb") as full:
        code, stderr = run_with_output(args, full.fileno())
    assert code == UNWRITABLE
    assert re.fullmatch(
        r"huffleraft: standard output cannot be written: No space left .*\n", stderr
    )


@pytest.mark.parametrize("args", COMMANDS, ids=" ".join)
def test_a_closed_pipe_causes_no_error_message(args: list[str]) -> None:
    with pipe_without_reader() as out:
        assert run_with_output(args, out) == (BROKEN_PIPE, "")


def python(*args: str, encoding: str = "utf-8") -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(
        args, capture_output=True, check=False, env={**os.environ, "PYTHONIOENCODING": encoding}
    )


@pytest.mark.long
@pytest.mark.parametrize("module", ["huffleraft", "jepsen_lite"])
def test_both_programs_report_a_closed_standard_output(module: str) -> None:
    done = python("sh", "-c", 'exec "$@" >&-', "sh", sys.executable, "-m", module, "--version")
    assert done.returncode == UNWRITABLE
    assert len(done.stderr.splitlines()) == 1


@pytest.mark.long
def test_a_closed_standard_input_is_not_read_as_a_value() -> None:
    put = ("-m", "huffleraft", "kv", "put", "a", "--endpoints", "127.0.0.1:1")
    done = python("sh", "-c", 'exec "$@" <&-', "sh", sys.executable, *put)
    assert done.returncode == 2
    assert b"standard input cannot be read: Bad file descriptor" in done.stderr


@pytest.mark.long
def test_characters_that_the_encoding_lacks_are_escaped_as_in_json() -> None:
    name = "kl\u00fc\u010d \u043a\u043b\u044e\u0447 \U0001f511"
    show = (sys.executable, "-m", "huffleraft", "config", "show", "--cluster", name, "-o", "json")
    done = python(*show, encoding="cp1252")
    assert (done.returncode, done.stderr) == (0, b"")
    assert b"kl\\u00fc\\u010d \\u043a" in done.stdout
    assert json.loads(done.stdout.decode("utf-8"))["cluster"] == name
    assert json.loads(done.stdout.decode("cp1252"))["cluster"] == name


@pytest.mark.long
@full_disk
def test_a_node_runs_without_its_log_but_not_without_its_ready_line(tmp_path: Path) -> None:
    """Standard error may be full, but other programs wait for the `ready` line."""
    serve = ["serve", "--data-dir", str(tmp_path), *ALONE]
    with FULL.open("wb") as full, Path(os.devnull).open("rb") as nothing:
        reading, writing = os.pipe()
        node = Forked(serve, os.environ, (nothing.fileno(), writing, full.fileno()))
        os.close(writing)
        with os.fdopen(reading) as out:
            assert out.readline().startswith("ready id=n1 ")
        node.send_signal(signal.SIGTERM)
        assert node.wait(TIMEOUT) == 0

        code, stderr = run_with_output(serve, full.fileno())
        assert (code, stderr.count("cannot be written")) == (UNWRITABLE, 1)
        assert "Traceback" not in stderr


def test_a_pipe_that_another_program_made_non_blocking_is_waited_for(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    with os.fdopen(reading, "rb"), os.fdopen(writing, "w") as pipe:
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(writing, bytes(4096))
        monkeypatch.setattr("select.select", lambda *_: os.read(reading, 1 << 16))
        assert _StandardOutput(pipe).write(b"told") == 4
