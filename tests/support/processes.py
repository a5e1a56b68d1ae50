"""Runs a huffleraft command as a real process, and lets a test wait for its output.

Every wait for a line or for the exit has a deadline, and a failure shows all that the process
wrote.
"""

import contextlib
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryFile
from typing import Self

from tests.support.fork_server import Forked

TIMEOUT = 30.0
"""The seconds that any wait may take on a busy machine before the test fails."""


class Running:
    """Runs `huffleraft ARGS...` in its own process group, and kills it when the block exits.

    With *module*, it runs `python MODULE... ARGS...` instead.
    """

    def __init__(
        self,
        *args: str | Path,
        env: Mapping[str, str] | None = None,
        module: Sequence[str] = (),
    ) -> None:
        arguments = [str(arg) for arg in args]
        self.command = [sys.executable, *(module or ("-m", "huffleraft")), *arguments]
        whole_env = {**os.environ, **(env or {}), "PYTHONUNBUFFERED": "1"}
        (out, its_out), (err, its_err) = os.pipe(), os.pipe()
        with Path(os.devnull).open() as nothing, os.fdopen(its_out, "w"), os.fdopen(its_err, "w"):
            streams = (nothing.fileno(), its_out, its_err)
            self.process = (
                _start(self.command, whole_env, streams)
                if module
                else Forked(arguments, whole_env, streams)
            )
        self.out: list[str] = []
        self.err: list[str] = []
        self._changed = threading.Condition()
        self._readers = [
            threading.Thread(target=self._read, args=(end, lines))
            for end, lines in ((out, self.out), (err, self.err))
        ]
        for reader in self._readers:
            reader.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(ProcessLookupError):
            self.process.kill()
        self.process.wait()
        self._join()

    def _read(self, end: int, lines: list[str]) -> None:
        with os.fdopen(end, "rb") as stream:
            for line in stream:
                with self._changed:
                    lines.append(line.decode("utf-8", "replace").rstrip("\n"))
                    self._changed.notify_all()
        with self._changed:
            self._changed.notify_all()

    def _join(self) -> None:
        for reader in self._readers:
            reader.join(TIMEOUT)

    def line(self, wanted: str | Callable[[str], bool], *, within: float = TIMEOUT) -> str:
        """Wait for the first line on either stream that contains or satisfies *wanted*."""
        matches = wanted if callable(wanted) else lambda line: wanted in line

        def found() -> str | None:
            return next((line for line in (*self.out, *self.err) if matches(line)), None)

        def settled() -> bool:
            return found() is not None or not any(one.is_alive() for one in self._readers)

        with self._changed:
            # A reader's last notification may arrive before it exits, so check again afterwards.
            self._changed.wait_for(settled, within)
            line = found()
        assert line is not None, f"no line {wanted!r} came from\n{self.report()}"
        return line

    def ready(self) -> dict[str, str]:
        """Wait until `serve` listens, and return the fields of its `ready` line."""
        words = self.line(lambda line: line.startswith("ready ")).split()[1:]
        return dict(word.split("=", 1) for word in words)

    def send(self, signum: signal.Signals) -> None:
        """Send a signal to this process only."""
        self.process.send_signal(signum)

    def end(self, *, within: float = TIMEOUT) -> int:
        """Wait for the process to exit and its output to be read, and return its exit code."""
        try:
            code = self.process.wait(within)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"it did not end within {within} s\n{self.report()}") from None
        self._join()
        return code

    def report(self) -> str:
        """Return the command and everything that it wrote."""
        return "\n".join([" ".join(self.command), "-- stdout", *self.out, "-- stderr", *self.err])

    def error_line(self) -> str:
        """Return the only error line on standard error, and check that there is no traceback."""
        errors = [line for line in self.err if line.startswith(("huffleraft: ", "Error: "))]
        assert len(errors) == 1, self.report()
        assert "Traceback" not in "\n".join(self.err), self.report()
        return errors[0]


def _start(
    command: Sequence[str], env: Mapping[str, str], streams: tuple[int, int, int]
) -> subprocess.Popen[bytes]:
    stdin, stdout, stderr = streams
    return subprocess.Popen(
        command, env=env, stdin=stdin, stdout=stdout, stderr=stderr, start_new_session=True
    )


def run(
    *args: str, given: bytes = b"", env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[bytes]:
    """Run `huffleraft ARGS...` to completion, with *given* on its standard input."""
    with TemporaryFile() as stdin, TemporaryFile() as stdout, TemporaryFile() as stderr:
        stdin.write(given)
        stdin.seek(0)
        streams = (stdin, stdout, stderr)
        process = Forked(args, {**os.environ, **(env or {})}, [one.fileno() for one in streams])
        try:
            code = process.wait(TIMEOUT)
        finally:
            process.kill()
        stdout.seek(0)
        stderr.seek(0)
        return subprocess.CompletedProcess(args, code, stdout.read(), stderr.read())


def run_for_text(
    *args: str, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Like `run`, for a command that needs no input and writes text."""
    done = run(*args, env=env)
    out, err = done.stdout.decode(), done.stderr.decode()
    return subprocess.CompletedProcess(args, done.returncode, out, err)


@contextlib.contextmanager
def serving(*args: str | Path) -> Iterator[Running]:
    """Run `serve`, and yield it once it listens."""
    with Running("serve", *args) as running:
        running.ready()
        yield running
