"""Install the wheel as a user would, and try what the README offers.

This happens on the oldest supported Python and on a pinned recent one, with the libraries of
constraints.txt, and outside the checkout. Extras are installed only for the last steps, so the
others show that they need none. After a failure, the temporary folder is kept.

The quick guides are followed on the oldest Python. `--guides` follows the slow ones too, with the
newest libraries, as a user would get them.
"""

from __future__ import annotations

import argparse
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from zipfile import ZipFile

import pythons
from installation import CONSTRAINTS, ROOT, UV, CheckError, Installation, expect, read_address
from wheel_steps import STEPS, install_the_wheel

from tests.project.guides import QUICK, SLOW, Guide
from tests.support.ports import free_addresses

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


def new_folder(parent: Path | None = None) -> Path:
    """Create a folder that others can read, because root runs PostgreSQL as another user."""
    folder = Path(tempfile.mkdtemp(prefix="huffleraft-wheel-", dir=parent))
    folder.chmod(0o755)
    return folder


def follow(there: Installation, guide: Guide, cluster: str | None = None) -> None:
    """Run the first command of *guide* in an empty folder, with only its own libraries."""
    *setup, command = guide.steps()
    there.install(there.wheel, "--exact")
    folder = new_folder(there.folder)
    lines = [f"cd {shlex.quote(str(folder))}"]
    for line in setup:
        if line.startswith("pip install "):
            there.install(there.wheel, *shlex.split(line, comments=True)[2:])
        elif not line.startswith("sudo apt "):  # .ci/programs installs those
            lines.append(line)

    script = "\n".join([*lines, f"exec env {command}"])
    if cluster:
        script = f"export HUFFLERAFT_ENDPOINTS=127.0.0.1:7201\n{script}"
    addresses = [cluster] * 3 if cluster else free_addresses(3)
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
        with there.start_dev() as dev:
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


def build(folder: Path, *, is_pinned: bool) -> Path:
    """Build the wheel from the source distribution, and check that no leftover gets into it."""
    command = [UV, "build", "--quiet", "--python", sys.executable, "--out-dir", folder]
    if is_pinned:
        command += ["--build-constraints", CONSTRAINTS]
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
        wheel = build(folder, is_pinned=is_ci)
        if is_ci:
            check(Installation(wheel, pythons.pinned(), folder / "recent", is_pinned=True), STEPS)
        oldest = Installation(wheel, pythons.oldest(), folder / "oldest", is_pinned=is_ci)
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
