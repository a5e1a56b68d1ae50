"""The tutorial shows the example's real code, and its commands print what it shows."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.jepsen_lite.machine.disks.machine import require_disks

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "examples" / "guest_list"
PAGE = (ROOT / "docs" / "jepsen-lite" / "tutorial.md").read_text("utf-8")
BLOCKS = re.findall(r"^```(\w+)\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE)

VARIES = re.compile(
    r"\.\.\.$|$| +[\d.]+ s  | +Of the | +and \d+ more "
    r"| +The power went off| +\d+ of the | +n1 lost | +disk image: |disks: "
)
"""Matches the lines of the output that depend on the schedule of the faults, or are left out."""

CONFTEST = """
from unittest.mock import patch

for name, value in {
    "tester.TIME_LIMIT": 2,
    "run.chaos.OVERTIME_FACTOR_MAX": 40,
    "nemeses.policy.ATTEMPTS": 10,
    "Target.start_seconds": 120,
    "run.target_load.TargetLoad.may_converge_late": lambda _: False,  # These replicas never do.
}.items():
    patch(f"jepsen_lite.{name}", value).start()  # This fails if the name has moved.
"""
"""Ends a run once it has enough load and each fault has had an effect, however long that takes."""

SLOW_MACHINE = "-    recovery_seconds = 10\n+    recovery_seconds = 120\n"


def patched(source, diff):
    lines = diff.splitlines(keepends=True)
    old, new = ("".join(line[1:] for line in lines if line[0] != sign) for sign in "+-")
    assert source.count(old) == 1, diff
    return source.replace(old, new)


def shape(line):
    """Return *line* without its numbers, singular forms, paths and padding."""
    line = re.sub(r"/\S+", "/", line.removesuffix(" ...")).replace("write was", "writes were")
    return re.sub(r"\d+", "0", re.sub(r" \(\d+:\d+:\d+\)", "", line)).strip("= ")


def arguments(command, *, passes):
    """Return the arguments with which Python runs *command*, with the settings in `CONFTEST`."""
    _, program, *words = shlex.split(command)
    if program == "pytest":
        return ["-m", program, *words, "--jepsen-seed=1"]
    require_disks()
    main = "import conftest, jepsen_lite.cli; jepsen_lite.cli.main()"
    # However short a run is, it tries each kind of power loss.
    return ["-c", main, *words, "--seed=5", *(["--time-limit=2"] if passes else [])]


def test_the_target_has_at_most_50_lines_and_is_shown_whole():
    target = (EXAMPLE / "target.py").read_text("utf-8")

    assert len(target.splitlines()) <= 50
    assert ("py", target) in BLOCKS


def test_the_code_on_the_page_is_the_code_of_the_example():
    source = "".join(file.read_text("utf-8") for file in EXAMPLE.glob("*.py"))
    for language, text in BLOCKS:
        if language == "py":
            assert text in source
        elif language == "diff":
            source = patched(source, text)


@pytest.mark.full
@pytest.mark.timeout(600)
@pytest.mark.parametrize("step", range(6))
def test_a_command_prints_what_the_page_shows(tmp_path, monkeypatch, step):
    shutil.copytree(EXAMPLE, tmp_path, dirs_exist_ok=True, ignore=shutil.ignore_patterns("runs"))
    (tmp_path / "conftest.py").write_text(CONFTEST, "utf-8")
    target = tmp_path / "target.py"
    target.write_text(patched(target.read_text("utf-8"), SLOW_MACHINE), "utf-8")
    commands = [index for index, (language, _) in enumerate(BLOCKS) if language == "console"]
    assert len(commands) == 6
    server = tmp_path / "server.py"
    for language, text in BLOCKS[: commands[step]]:
        if language == "diff":
            server.write_text(patched(server.read_text("utf-8"), text), "utf-8")
    command, *shown = BLOCKS[commands[step]][1].splitlines()
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_PLUGINS", "jepsen_lite.pytest_plugin")

    run = subprocess.run(
        [sys.executable, *arguments(command, passes="All 7 checks passed." in shown)],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )

    printed = set(map(shape, run.stdout.splitlines()))
    missing = [line for line in shown if not VARIES.match(line) and shape(line) not in printed]
    assert not missing, run.stdout + run.stderr
