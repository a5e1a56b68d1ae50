"""Install the wheel as a user would, and try what the README offers (`make wheel`).

This happens on the oldest supported Python and on the newest one, with the newest dependencies, and
outside the checkout. Extras are installed only for the last steps, so the others show that they
need none. After a failure, the temporary folder is kept.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from urllib.parse import urljoin

import pythons

ROOT = Path(__file__).parent.parent
UV = Path(sys.executable).with_name("uv")
TIMEOUT = 300.0
"""Seconds after which a command is considered to hang."""

FAULTS = "kill-leader,isolate-leader"
"""Few enough faults for a short run. `make chaos` injects the others."""

EXTRAS = "dask,targets,testing,tls"
"""The extras that some module imports."""

IMPORT_ALL = """
import importlib, sys
for name in sys.argv[1:]:
    file = importlib.import_module(name).__file__
    assert file.startswith(sys.prefix), f"{name} comes from {file}, and not from the wheel"
"""

OPEN_RULES = """
from huffleraft.cli.lab_book import book
from huffleraft.lab.rules import Rule
for rule in Rule:
    book(rule.link)
"""


class CheckError(Exception):
    """A step failed. The message says how."""


class Installation:
    """A virtual environment for the wheel, and an empty folder in which its commands run."""

    def __init__(self, wheel: Path, python: str, folder: Path) -> None:
        self.wheel = wheel
        self.folder = folder / "work"
        self.folder.mkdir(parents=True)
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("PYTHON", "PYTEST", "HUFFLERAFT"))
        }
        self.bin = folder / "env" / "bin"
        self.environment["PATH"] = f"{self.bin}{os.pathsep}{os.environ['PATH']}"
        subprocess.run([UV, "venv", "--quiet", "--python", python, self.bin.parent], check=True)

    @cached_property
    def diagnosis(self) -> str:
        """The output of `jepsen-lite doctor`, without its padding."""
        return re.sub(" +", " ", self.run("jepsen-lite", "doctor"))

    def install(self, *requirements: str | Path) -> None:
        """Install *requirements*, with the newest versions of their dependencies."""
        self.run(UV, "pip", "install", "--upgrade", "--python", self.bin / "python", *requirements)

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

    def finish(self) -> str:
        """Wait for a successful exit without a traceback or a warning, and return the output."""
        self.output += self.stdout
        if code := self.wait():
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


def install_the_wheel(there: Installation) -> None:
    """Install the wheel without extras, and check the version that both commands report."""
    there.install(there.wheel)
    for command in ("huffleraft", "jepsen-lite"):
        expect(there.wheel.name.split("-")[1], there.run(there.bin / command, "--version"))


def run_doctor(there: Installation) -> None:
    """Check the rows of `doctor` that need no privilege, because its exit code is always 0."""
    for row in ("signals", "proxy", "huffleraft"):
        expect(f" {row} yes ", there.diagnosis)


def follow_the_quick_start(there: Installation) -> None:
    """Run the README's code blocks. The first starts a cluster, which must stop on Ctrl-C."""
    readme = (ROOT / "README.md").read_text("utf-8")
    (_, first), *blocks = re.findall(r"(?ms)^```(sh|python)\n(.*?)^```", readme)
    if not any("# -> " in block for _, block in blocks):
        raise CheckError("the README has no code block with an expected output")
    with there.start(*first.split()) as dev:
        # The cluster takes other ports if the README's are in use.
        address = dev.read_until(r"-X PUT .*http://([\d.:]+)")[1]
        for language, block in blocks:
            text = block.replace("127.0.0.1:7201", address)
            for code in text.splitlines() if language == "sh" else [text]:
                output = there.run("env", f"HUFFLERAFT_ENDPOINTS={address}", language, "-c", code)
                for expected in re.findall(r"# -> (.*)", code):
                    expect(expected, output)
        dev.send_signal(signal.SIGINT)
        expect("all nodes have stopped", dev.finish())


def serve_the_playground(there: Installation) -> None:
    """Check that the playground serves the same page and stories as the checkout has."""
    source = ROOT / "huffleraft" / "playground"
    with there.start("huffleraft", "playground", "--port", "0", "--no-browser") as playground:
        url = playground.read_until(r"http://127\.0\.0\.1:\S+")[0]
        for file in (source / "static").iterdir():
            if fetch(url + file.name) != file.read_bytes():
                raise CheckError(f"{file.name} differs from the one in the checkout")
        catalog = json.loads(fetch(f"{url}api", b'{"op": "catalog"}'))
    served = {story["id"] for story in catalog["stories"]}
    if missing := {file.stem for file in (source / "stories").rglob("*.txt")} - served:
        raise CheckError(f"the catalog lacks {', '.join(sorted(missing))}")


def pass_a_simulated_run(there: Installation) -> None:
    """Inject a few faults in simulated time."""
    pass_a_run(there, FAULTS, "--simulated", "--rate", "30")


def pass_a_real_run(there: Installation) -> None:
    """Inject them into real processes, and cut the power too."""
    faults = FAULTS
    if " disks yes " in there.diagnosis:
        faults += ",power-loss-all"
    elif "HUFFLERAFT_CI" in os.environ:
        raise CheckError("power loss is unavailable; `jepsen-lite doctor` prints the reason")
    else:
        print("  power loss is left out; `jepsen-lite doctor` prints the reason")
    pass_a_run(there, faults)


def pass_a_run(there: Installation, faults: str, *options: str) -> None:
    """Check that a chaos run has the verdict true, and a report."""
    short = ("--workload", "mixed", "--nodes", "3", "--time-limit", "15", "--seed", "1")
    there.run("jepsen-lite", "run", *short, "--faults", faults, *options)
    expect("checks passed", (there.folder / "runs/latest/report.html").read_text("utf-8"))


def pass_a_crash_test(there: Installation) -> None:
    """Crash a script that syncs its file."""
    if " disks yes " in there.diagnosis:
        run, check = "echo data > f; sync; echo saved", "! read line || grep data f"
        there.run("jepsen-lite", "crash-test", "--run", run, "--check", check)


def write_every_skeleton(there: Installation) -> None:
    """Check that a new lab has all the files that the checkout has for its language."""
    for template in (ROOT / "huffleraft/lab/template").glob("[a-z]*"):
        if not template.is_dir():
            continue
        lab = there.folder / f"lab-{template.name}"
        there.run("huffleraft", "lab", "new", lab, "--language", template.name)
        for file in template.rglob("*"):
            if file.is_file() and file.suffix != ".pyc":
                copy = lab / str(file.relative_to(template)).removesuffix(".txt")
                if copy.read_bytes() != file.read_bytes():
                    raise CheckError(f"{copy} differs from the one in the checkout")


def read_the_book(there: Installation) -> None:
    """Follow the advice of a failure, open the section of each rule, and fetch all pictures."""
    with there.start("huffleraft", "lab", "run", "lab-python") as failure:
        advice = failure.read_until(r"^Read: (.*)")[1]
    expect("## ", there.run("sh", "-c", advice))
    there.run("python", "-c", OPEN_RULES)
    with there.start("env", "BROWSER=true", "huffleraft", "lab", "book", "--browser") as server:
        url = server.read_until(r"http://127\.0\.0\.1:\S+")[0]
        for file in ROOT.glob("docs/book/*.md"):
            page = fetch(urljoin(url, file.stem)).decode()
            for link in set(re.findall(r'(?:href|src)="([./][^"#]*)', page)):
                fetch(urljoin(url, link))


def pass_a_lab_stage(there: Installation) -> None:
    """Write a lab, and pass its first stage with the solution."""
    there.run("huffleraft", "lab", "new", "my-raft")
    shutil.copy(ROOT / "huffleraft/lab/solution.py", there.folder / "my-raft/raft.py")
    there.install("pytest")
    expect(" passed", there.run("sh", "-c", "cd my-raft && pytest -k elections"))


def import_every_module(there: Installation) -> None:
    """Import each module of the checkout from the wheel, and one under its former path."""
    there.install(f"{there.wheel}[{EXTRAS}]", "pytest")
    modules = sorted(
        ".".join(file.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
        for package in ("huffleraft", "jepsen_lite")
        for file in (ROOT / package).rglob("*.py")
    )
    there.run("python", "-c", IMPORT_ALL, *modules, "jepsen_lite.replay")


STEPS = (
    install_the_wheel,
    run_doctor,
    follow_the_quick_start,
    serve_the_playground,
    pass_a_simulated_run,
    pass_a_real_run,
    pass_a_crash_test,
    write_every_skeleton,
    read_the_book,
    pass_a_lab_stage,
    import_every_module,
)


def expect(text: str, output: str) -> None:
    """Fail unless *output* contains *text*."""
    if text not in output:
        raise CheckError(f"expected {text!r} in this output:\n{output[-2000:]}")


def fetch(url: str, document: bytes | None = None) -> bytes:
    """Get *url*, or post the JSON *document* to it, and return the response body."""
    headers = {"Content-Type": "application/json"}
    request = urllib.request.Request(url, document, headers)  # noqa: S310  # http, on loopback
    with urllib.request.urlopen(request, timeout=TIMEOUT) as response:  # noqa: S310
        return response.read()


def check(there: Installation) -> None:
    """Take all steps, and exit at the first that fails."""
    python = there.run("python", "--version").strip()
    print(f"{there.wheel.name} on {python}", flush=True)
    for step in STEPS:
        purpose, started = step.__name__.replace("_", " "), time.monotonic()
        try:
            step(there)
        except (CheckError, OSError) as error:
            sys.exit(f"wheel: could not {purpose} on {python}, in {there.folder}: {error}")
        print(f"  ok  {purpose} ({time.monotonic() - started:.0f} s)", flush=True)


def main() -> None:
    """Build the wheel from the source distribution, and check it on both versions of Python."""
    # A shell's background jobs ignore SIGINT, and the commands would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    interpreters = {"newest": pythons.newest(), "oldest": pythons.oldest()}
    folder = Path(tempfile.mkdtemp(prefix="huffleraft-wheel-"))
    try:
        build = [UV, "build", "--quiet", "--python", sys.executable, "--out-dir", folder, ROOT]
        subprocess.run(build, check=True)
        (wheel,) = folder.glob("*.whl")
        for name, python in interpreters.items():
            check(Installation(wheel, python, folder / name))
    except subprocess.CalledProcessError as error:
        sys.exit(f"wheel: `uv {error.cmd[1]}` failed; see its output above")
    except KeyboardInterrupt:
        shutil.rmtree(folder, ignore_errors=True)
        sys.exit(130)
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
