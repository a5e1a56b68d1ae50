"""Install the wheel as a user would, and try what the README offers (`make wheel`).

This happens on the oldest supported Python and on the newest one, with the newest dependencies, and
outside the checkout. Extras are installed only for the last steps, so the others show that they
need none. After a failure, the temporary folder is kept.

The guides are followed only on the oldest Python, and the slow ones only by `make guides`.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from urllib.parse import urljoin
from zipfile import ZipFile

import pythons

from huffleraft.cli.dev.layout import lay_out
from huffleraft.cli.examples.files import source_files
from tests.project.guides import QUICK, SLOW, Guide

ROOT = Path(__file__).parent.parent
UV = Path(sys.executable).with_name("uv")
TIMEOUT = 600.0
"""Seconds after which a command is considered to hang."""

FAULTS = "kill-leader,isolate-leader"
"""Few enough faults for a short run. `make chaos` injects the others."""

FIRST_PORT = 7101
"""Where the search for free ports starts, for the guides that run `huffleraft serve`."""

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

UPWARDS = re.compile(rb"(?<=\]\()(\.\./)+")
"""The start of a relative link, which the build may lengthen."""

ONLY_IN_CHECKOUT = re.compile(
    r"(\.\./)*(tests(?!/huffleraft/core/scripts)|benchmarks|\.ci|CONTRIBUTING\.md)(/|$)"
)

LEFTOVERS = (
    "examples/guest_list/runs/1/report.html",
    "examples/guest_list/.hypothesis/a.json",
    "examples/embedding/data/recordings/n1.rec",
    "examples/raft_libraries/etcd/build/server.exe",
    "examples/raft_libraries/etcd/etcd",
    "docs/runs/1/notes.md",
    "spec/runs/1/trace.json",
)
"""Files that using a checkout can leave in the folders that the wheel ships."""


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
        self.environment["BROWSER"] = "true"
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
        address = read_address(dev)
        for language, block in blocks:
            text = block.replace("127.0.0.1:7201", address)
            for code in text.splitlines() if language == "sh" else [text]:
                output = there.run("env", f"HUFFLERAFT_ENDPOINTS={address}", language, "-c", code)
                for expected in re.findall(r"# -> (.*)", code):
                    expect(expected, output)
        dev.send_signal(signal.SIGINT)
        expect("all nodes have stopped", dev.finish())


def read_address(dev: Process) -> str:
    """Return an address of `huffleraft dev`, which takes other ports if its own are in use."""
    return dev.read_until(r"-X PUT .*http://([\d.:]+)")[1]


def find_the_examples_and_pages(there: Installation) -> None:
    """Check that all of them are installed with working links, and that the commands name them."""
    share = Path(there.run("huffleraft", "examples").partition("Manual: ")[2]).parents[1]
    expect(str(there.bin.parent), str(share))
    for file in (*source_files(ROOT / "examples"), *ROOT.glob("docs/**/*.md")):
        installed = share / file.relative_to(ROOT)
        if UPWARDS.sub(b"", installed.read_bytes()) != UPWARDS.sub(b"", file.read_bytes()):
            raise CheckError(f"{file} differs from the one in the wheel")
    for page in share.rglob("*.md"):
        for link in re.findall(r"\]\((?!http)([^)# ]+)", page.read_text("utf-8")):
            if not ((page.parent / link).exists() or ONLY_IN_CHECKOUT.match(link)):
                raise CheckError(f"{page} links to {link}, which is not installed")
    expect(f"{share}/docs/jepsen-lite/", there.run("jepsen-lite", "check", "--help"))
    with there.start("jepsen-lite", "run", "--bin", "examples/maelstrom/echo.py") as failure:
        failure.read_until("`huffleraft examples maelstrom`")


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
    with there.start("huffleraft", "lab", "book", "--browser") as server:
        url = server.read_until(r"http://127\.0\.0\.1:\S+")[0]
        for file in ROOT.glob("docs/book/*.md"):
            page = fetch(urljoin(url, file.stem)).decode()
            if file.stem == "one-file":
                expect('href="/huffleraft/lab/solution.py"', page)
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
    find_the_examples_and_pages,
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


def new_folder(parent: Path | None = None) -> Path:
    """Create a folder that others can read, because root runs PostgreSQL as another user."""
    folder = Path(tempfile.mkdtemp(prefix="huffleraft-wheel-", dir=parent))
    folder.chmod(0o755)
    return folder


def follow(there: Installation, guide: Guide, cluster: str | None = None) -> None:
    """Run the first command of *guide* in an empty folder, with only its own libraries."""
    *setup, command = guide.steps()
    install = (UV, "pip", "install", "--python", there.bin / "python", there.wheel)
    there.run(*install, "--exact")
    folder = new_folder(there.folder)
    lines = [f"cd {shlex.quote(str(folder))}"]
    for line in setup:
        if line.startswith("pip install "):
            there.run(*install, *shlex.split(line, comments=True)[2:])
        elif not line.startswith("sudo apt "):  # .ci/programs installs those
            lines.append(line)

    script = "\n".join([*lines, f"exec env {command}"])
    if cluster:
        script = f"export HUFFLERAFT_ENDPOINTS=127.0.0.1:7201\n{script}"
    free = lay_out(3, Path(f"{folder}-ports"), FIRST_PORT).addresses.values()
    addresses = [cluster] * 3 if cluster else list(free)
    script = re.sub(r"127\.0\.0\.1:720([1-3])", lambda port: addresses[int(port[1]) - 1], script)
    with there.start("sh", "-ec", script) as process:
        if guide.output:
            process.read_until(guide.output)
        if guide.code is not None:
            output = process.finish(guide.code)
            for expected in re.findall(r"# -> (.*)", command.replace("'\"'\"'", "'")):
                expect(expected, output)


def follow_all(there: Installation, guides: list[Guide]) -> None:
    """Follow *guides*. Those that need a cluster share one."""
    for guide in guides:
        if not guide.needs_cluster:
            with reporting(there, f"follow {guide.page}"):
                follow(there, guide)
    if rest := [guide for guide in guides if guide.needs_cluster]:
        with there.start("huffleraft", "dev") as dev:
            address = read_address(dev)
            for guide in rest:
                with reporting(there, f"follow {guide.page}"):
                    follow(there, guide, address)


@contextmanager
def reporting(there: Installation, purpose: str) -> Iterator[None]:
    """Print the time that the block takes, or exit if it fails."""
    started = time.monotonic()
    try:
        yield
    except (CheckError, OSError) as error:
        sys.exit(f"wheel: could not {purpose}, in {there.folder}: {error}")
    print(f"  ok  {purpose} ({time.monotonic() - started:.0f} s)", flush=True)


def check(there: Installation, steps: Iterable[Callable[[Installation], None]]) -> None:
    """Take the *steps*, and exit at the first that fails."""
    print(f"{there.wheel.name} on {there.run('python', '--version').strip()}", flush=True)
    for step in steps:
        with reporting(there, step.__name__.replace("_", " ")):
            step(there)


def build(folder: Path) -> Path:
    """Build the wheel from the source distribution, and check that no leftover gets into it."""
    command = [UV, "build", "--quiet", "--python", sys.executable, "--out-dir", folder]
    subprocess.run([*command, "--sdist", ROOT], check=True)
    subprocess.run(["tar", "-xf", *folder.glob("*.tar.gz")], cwd=folder, check=True)
    (source,) = folder.glob("huffleraft-*/")
    (source / ".gitignore").unlink()  # The build must not depend on it.
    for name in LEFTOVERS:
        (source / name).parent.mkdir(parents=True, exist_ok=True)
        (source / name).touch()
    subprocess.run([*command, "--wheel", source], check=True)
    (wheel,) = folder.glob("*.whl")
    with ZipFile(wheel) as archive:
        if found := [name for name in archive.namelist() if name.endswith(LEFTOVERS)]:
            sys.exit(f"wheel: {wheel} contains {', '.join(found)}")
    return wheel


def main() -> None:
    """Build the wheel, and check it."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--guides", nargs="*", metavar="PAGE", help="only follow these pages of docs/, or all"
    )
    pages = parser.parse_args().guides
    is_ci = pages is None
    guides = [one for one in (QUICK if is_ci else QUICK + SLOW) if not pages or one.page in pages]
    if unknown := set(pages or ()) - {guide.page for guide in guides}:
        parser.error(f"tests/project/guides.py has no {', '.join(unknown)}")
    # A shell's background jobs ignore SIGINT, and the commands would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    folder = new_folder()
    try:
        wheel = build(folder)
        if is_ci:
            check(Installation(wheel, pythons.newest(), folder / "newest"), STEPS)
        oldest = Installation(wheel, pythons.oldest(), folder / "oldest")
        check(oldest, STEPS if is_ci else [install_the_wheel])
        follow_all(oldest, guides)
    except subprocess.CalledProcessError as error:
        sys.exit(f"wheel: `{Path(error.cmd[0]).name} {error.cmd[1]}` failed; see its output above")
    except KeyboardInterrupt:
        shutil.rmtree(folder, ignore_errors=True)
        sys.exit(130)
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
