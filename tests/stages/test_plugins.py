"""In a small project, the stages run each test exactly once, and CI accepts no unlisted skip."""

import os
import re
import subprocess
import sys
from itertools import product
from pathlib import Path

import pytest

from tests.stages.skips import ALLOWED
from tests.stages.table import TABLE, TIERS

pytestmark = pytest.mark.full

ROOT = Path(__file__).parents[2]
PLUGINS = ("xdist", *(f"tests.stages.{name}" for name in ("selection", "skips", "splitting")))
SPLIT = ("-n2", "--split-files")


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    row = '[{}]\ncommand = ""\nbudget = 0\ntier = "{}"\n'
    rows = [row.format(tier, tier) for tier in TIERS]
    write(TABLE, "".join([*rows, row.format("own", "long"), 'paths = ["own"]']))
    write("pytest.ini", "[pytest]\nmarkers =\n " + "\n ".join(TIERS))


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(f"import pytest\n{text}\n" if name.endswith(".py") else text)


def run(*arguments, in_ci=""):
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-rA"]
    command += [word for plugin in PLUGINS for word in ("-p", plugin)]
    env = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "HUFFLERAFT_CI": in_ci}
    return subprocess.run(
        [*command, *arguments], env=env, capture_output=True, text=True, check=False
    )


def passed(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return sorted(re.findall(r"^PASSED (\S+)", done.stdout, re.MULTILINE))


def test_each_test_runs_in_exactly_the_stage_of_its_path_and_its_last_marker():
    expected = {stage: [] for stage in (*TIERS, "own")}
    forms = ["pytest.mark.{}", "[\n    pytest.mark.{},\n]", "getattr(pytest.mark, '{}')"]
    tests = "".join(f"@pytest.mark.{tier}\ndef test_{tier}(): pass\n" for tier in TIERS)
    for number, (folder, form, of_file) in enumerate(product(["own", "owner"], forms, TIERS)):
        file = f"tests/{folder}/test_{number}.py"
        write(file, f"pytestmark = {form.format(of_file)}\n{tests}")
        for of_test in TIERS:
            tier = max(of_file, of_test, key=TIERS.index)
            stage = "own" if (folder, tier) == ("own", "long") else tier
            expected[stage].append(f"{file}::test_{of_test}")

    expected["everyday,long"] = expected["everyday"] + expected["long"]

    for stage, names in expected.items():
        assert passed(run(f"--stage={stage}")) == sorted(names)


def test_a_stage_imports_no_file_of_a_later_tier_and_fails_without_tests():
    write("tests/test_it.py", "pytestmark = pytest.mark.full\nraise ImportError")

    assert run("--stage=long", *SPLIT).returncode == pytest.ExitCode.NO_TESTS_COLLECTED
    assert run("--stage=long,ful").returncode == pytest.ExitCode.USAGE_ERROR


def test_a_stage_imports_no_file_without_its_marker_so_a_hidden_marker_is_refused():
    write("tests/test_it.py", "@getattr(pytest.mark, 'long')\ndef test_it(): pass")

    assert run("--stage=long").returncode == pytest.ExitCode.NO_TESTS_COLLECTED
    assert "write pytest.mark.long in the file itself" in run("--stage=everyday").stderr
    assert run("--stage=everyday", *SPLIT).returncode != 0


def test_split_files_are_imported_and_run_once():
    files = [f"tests/test_{number}.py" for number in range(8)]
    for file in files:
        write(file, "import os\nos.mkdir(__name__)\ndef test_it(): pass")

    done = run(*SPLIT)

    assert passed(done) == [f"{file}::test_it" for file in files]
    assert "[100%]" in done.stdout


def test_a_named_file_runs_once_although_the_other_worker_has_nothing_to_do():
    write("tests/test_it.py", "def test_it(): pass")

    assert passed(run(*SPLIT, "tests/test_it.py")) == ["tests/test_it.py::test_it"]


@pytest.mark.parametrize("place", ["", "def test_it(): "], ids=["collecting", "running"])
@pytest.mark.parametrize("line", ["assert False", "os._exit(0)", "pytest.importorskip('absent')"])
def test_one_worker_that_fails_dies_or_skips_fails_the_run(place, line):
    for number in range(8):
        write(f"tests/test_{number}.py", "def test_it(): pass")
    write("tests/test_broken.py", f"import os\n{place}{line}")

    assert run(*SPLIT, in_ci="1").returncode != 0


def test_a_worker_that_dies_after_the_other_has_collected_fails_the_run():
    for number in range(8):
        write(f"tests/test_{number}.py", "def test_it(): pass")
    os.mkfifo("collected")
    write("conftest.py", "def pytest_xdist_node_collection_finished(): open('collected', 'w')")
    write("tests/test_broken.py", "import os\nopen('collected')\nos._exit(0)")

    assert run(*SPLIT).returncode == pytest.ExitCode.TESTS_FAILED


@pytest.mark.parametrize(
    "reason, in_ci, outcome",
    [("no tool", "", "SKIPPED"), ("no tool", "1", "FAILED|ERROR"), (min(ALLOWED), "1", "SKIPPED")],
)
def test_any_kind_of_skip_fails_in_ci_unless_it_is_listed(reason, in_ci, outcome):
    kinds = [
        "def test_it(): pytest.skip(WHY)",
        "@pytest.mark.skipif(True, reason=WHY)\ndef test_it(): pass",
        "@pytest.fixture\ndef tool(): pytest.skip(WHY)\ndef test_it(tool): pass",
        "import unittest\nclass Test(unittest.TestCase):\n def test_it(self): self.skipTest(WHY)",
        "pytest.importorskip('absent', reason=WHY)",
    ]
    for number, kind in enumerate(kinds):
        write(f"tests/test_{number}.py", f"WHY = {reason!r}\n{kind}")

    done = run("--continue-on-collection-errors", in_ci=in_ci)

    assert len(re.findall(f"^({outcome}) ", done.stdout, re.MULTILINE)) == len(kinds), done.stdout
    assert done.returncode == (outcome != "SKIPPED")


def test_every_listed_skip_still_exists():
    sources = "".join(file.read_text("utf-8") for file in (ROOT / "tests").rglob("test_*.py"))

    assert [reason for reason in ALLOWED if f'"{reason}"' not in sources] == []
