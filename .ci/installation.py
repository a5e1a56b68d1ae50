"""Runs commands in a virtual environment outside the checkout, and checks their output."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import cached_property
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent))

from tests.support.ports import reserve_ports

ROOT = Path(__file__).parent.parent
UV = Path(sys.executable).with_name("uv")
CONSTRAINTS = ROOT / "constraints.txt"
TIMEOUT = 600.0
"""Seconds after which a command is considered to hang."""


class CheckError(Exception):
    """A step failed. The message says how."""


class Installation:
    """A virtual environment for the wheel, and an empty folder in which its commands run.

    It gets the libraries of constraints.txt if it *is_pinned*, and otherwise the newest ones.
    """

    def __init__(self, wheel: Path, python: str, folder: Path, *, is_pinned: bool) -> None:
        self.wheel = wheel
        self.pins = ("--constraints", CONSTRAINTS) if is_pinned else ()
        self.folder = folder / "work"
        self.folder.mkdir(parents=True)
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("PYTHON", "PYTEST", "HUFFLERAFT"))
        }
        self.environment["BROWSER"] = "true"
        self.bin = folder / "env" / "bin"
        self.environment["PATH"] = f"{self.bin}{os.pathsep}{os.environ['PATH']}"
        subprocess.run([UV, "venv", "--quiet", "--python", python, self.bin.parent], check=True)

    @cached_property
    def diagnosis(self) -> str:
        """The output of `jepsen-lite doctor`, without its padding."""
        return re.sub(" +", " ", self.run("jepsen-lite", "doctor"))

    def install(self, *requirements: str | Path) -> None:
        """Install *requirements*, which may include options of `uv pip install`."""
        self.run(UV, "pip", "install", *self.pins, "--python", self.bin / "python", *requirements)

    def start_dev(self) -> AbstractContextManager[Process]:
        """Run `huffleraft dev` on reserved ports."""
        return self.start("huffleraft", "dev", f"--first-port={reserve_ports(3)[0]}")

    @contextmanager
    def start(self, *command: str | Path) -> Iterator[Process]:
        """Run *command* during the block. If the block fails, print the end of the output."""
        with Process(command, self.folder, self.environment) as process:
            watchdog = threading.Timer(TIMEOUT, process.stop)
            watchdog.start()
            try:
                yield process
            except Exception:
                sys.stderr.writelines(process.output[-60:])
                raise
            finally:
                watchdog.cancel()
                process.stop()

    def run(self, *command: str | Path) -> str:
        """Run *command*, which must succeed, and return its output."""
        with self.start(*command) as process:
            return process.finish()


class Process(subprocess.Popen[str]):
    """A running command, and the lines that have been read of its output and errors."""

    def __init__(self, command: tuple[str | Path, ...], cwd: Path, env: dict[str, str]) -> None:
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}
        super().__init__(command, cwd=cwd, env=env, text=True, stderr=subprocess.STDOUT, **pipes)
        self.name = Path(command[0]).name
        self.output: list[str] = []

    def read_until(self, pattern: str) -> re.Match[str]:
        """Return the next match of *pattern* in the output."""
        for line in self.stdout:
            self.output.append(line)
            if match := re.search(pattern, line):
                return match
        raise CheckError(f"{self.name} exited without printing {pattern!r}")

    def finish(self, expected: int = 0) -> str:
        """Wait for the *expected* exit without a traceback or a warning, and return the output."""
        self.output += self.stdout
        if (code := self.wait()) != expected:
            raise CheckError(f"{self.name} exited with {code}")
        output = "".join(self.output)
        if match := re.search(r"^Traceback |\w+Warning: .*", output, re.MULTILINE):
            raise CheckError(f"{self.name} printed {match[0]!r}")
        return output

    def stop(self) -> None:
        """Give the command time to stop its nodes, and then kill it."""
        self.terminate()
        try:
            self.wait(20)
        except subprocess.TimeoutExpired:
            self.kill()


def read_address(dev: Process) -> str:
    """Return an address of the cluster that `huffleraft dev` has started."""
    return dev.read_until(r"-X PUT .*http://([\d.:]+)")[1]


def expect(text: str, output: str) -> None:
    """Fail unless *output* contains *text*."""
    if text not in output:
        raise CheckError(f"expected {text!r} in this output:\n{output[-2000:]}")
