"""The README's Hypothesis command catches each of the worst known bugs.

Each bug is written into a copy of the source, as a reader would do it. That the command passes
without a bug is tested in `tests/project/test_example_commands.py`.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.bugs.known_bugs.catalogue import BUGS, TIER_1

pytestmark = pytest.mark.timeout(900)

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text("utf-8")
SHOWN_BUG, SHOWN_OUTPUT = "C01", "InvariantViolation: CommitOwnTerm does not hold"


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    copy = tmp_path_factory.mktemp("checkout")
    for folder in ("huffleraft", "jepsen_lite", "spec", "tests"):
        shutil.copytree(ROOT / folder, copy / folder)
    shutil.copy(ROOT / "pyproject.toml", copy)
    return copy


@contextmanager
def run_with_bug(checkout, bug):
    """Start the README's command, in an environment that selects no Hypothesis profile."""
    (command,) = re.findall(r"(?m)^\| \[?Hypothesis.*`(pytest [^`]+)` \|$", README)
    shutil.copytree(ROOT / "huffleraft/core", checkout / "huffleraft/core", dirs_exist_ok=True)
    for patch in BUGS[bug].patches:
        file = checkout / f"{patch.module.replace('.', '/')}.py"
        file.write_text(patch.applied_to(file.read_text("utf-8")), "utf-8")
    with subprocess.Popen(
        shlex.split(command),
        cwd=checkout,
        env={"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def test_the_readme_shows_one_of_the_planted_bugs():
    (patch,) = BUGS[SHOWN_BUG].patches

    assert f"`{patch.old.strip(' :')}`" in README
    assert SHOWN_OUTPUT in README
    assert re.search(rf"\b{len(TIER_1)}\s+classic\s+bugs", README)


@pytest.mark.full
@pytest.mark.parametrize("bug", TIER_1)
def test_the_violated_invariant_is_printed_before_shrinking(checkout, bug):
    with run_with_bug(checkout, bug) as process:
        for line in process.stdout:
            sys.stdout.write(line)
            if line.startswith(("InvariantViolation: ", "ProtocolViolation: ")):
                break
        else:
            pytest.fail(f"the command reported no violation, although {BUGS[bug].about}")

    assert bug != SHOWN_BUG or line.startswith(SHOWN_OUTPUT)


@pytest.mark.full
def test_the_command_then_fails_and_saves_the_schedule(checkout):
    with run_with_bug(checkout, SHOWN_BUG) as process:
        output, _ = process.communicate()

    assert process.returncode == pytest.ExitCode.TESTS_FAILED, output
    script = re.search(r"runs/counterexamples/\w+\.txt", output)[0]
    assert len((checkout / script).read_text("utf-8").splitlines()) < 50, "it must be shrunk"
