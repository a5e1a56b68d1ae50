"""`.ci/run` reports what failed and leaves no test out, and `make quick` enforces its rules."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from itertools import product
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FAKE_MAKE = """#!/bin/sh
echo "begin $1" >>calls
echo "end $1" >>calls
case " $KILLED " in *" $1 "*) kill -KILL 0 ;; esac
case " $FAILING " in *" $1 "*) echo "${OUTPUT:-the error of $1}"; exit 2 ;; esac
"""


def stages(*groups):
    """Return the phase, the group, the programs and the arguments of make for each stage."""
    listed = subprocess.check_output([ROOT / ".ci/run", "--list", *groups], text=True)
    return [shlex.split(line) for line in listed.splitlines()]


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a copy of `.ci/run`, with a fake make and nothing to install."""
    (tmp_path / ".ci").mkdir()
    shutil.copy(ROOT / ".ci/run", tmp_path / ".ci")
    record = '#!/bin/sh\necho "$@" >>installed\n'
    for name, text in {"make": FAKE_MAKE, ".ci/venv": record, ".ci/programs": record}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)

    def run(*arguments, **variables):
        return subprocess.run(
            ["bash", tmp_path / ".ci/run", *arguments],
            env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", **variables},
            capture_output=True,
            text=True,
            check=False,
            start_new_session=True,
        )

    return run


@pytest.mark.long
def test_every_stage_runs_once_and_the_phases_do_not_overlap(run, tmp_path):
    phases = {target: phase for phase, _, _, target, *_ in stages()}

    done = run()

    calls = [line.split() for line in (tmp_path / "calls").read_text().splitlines()]
    assert done.returncode == 0
    assert done.stdout.endswith(f"stages: {len(phases)} passed, 0 failed\n")
    assert sorted(target for event, target in calls if event == "end") == sorted(phases)
    seen = [phases[target] for _, target in calls]
    assert calls[:2] == [["begin", "test"], ["end", "test"]]
    assert seen == sorted(seen, key=["alone", "waiting", "computing"].index)


def test_the_release_check_runs_the_tests_that_ci_leaves_out():
    (repeats,) = [arguments for _, _, _, *arguments in stages("release") if "repeats" in arguments]
    (words,) = pytest_commands(repeats)

    assert "-m repeat tests " in " ".join(words)
    assert "release" not in {group for _, group, *_ in stages()}


@pytest.mark.long
def test_every_failed_stage_is_reported_and_the_others_still_run(run):
    done = run(FAILING="test dask proof site")

    failed = re.findall(r"^FAILED .* make (\S+)", done.stdout, re.MULTILINE)
    assert done.returncode == 1
    assert sorted(failed) == ["dask", "proof", "site", "test"]
    for part in done.stdout.split("=== summary"):
        assert sorted(re.findall(r"the error of (\S+)", part)) == sorted(failed)
    assert done.stdout.endswith(f"stages: {len(stages()) - 4} passed, 4 failed\n")


@pytest.mark.long
def test_the_output_ends_with_the_failed_tests_and_their_first_errors(run):
    errors = [f"E   line {number}" for number in range(500)]
    failed = "FAILED tests/test_it.py::test_one - assert 1 == 2"
    output = ["___ test_one ___", *errors, failed, *["noise"] * 500]

    done = run("packaging", FAILING="wheel", OUTPUT="\n".join(output))

    assert done.stdout.splitlines()[-9:-1] == ["=== why make wheel failed", *errors[:6], failed]


def test_a_stage_that_is_killed_before_it_can_report_counts_as_failed(run):
    done = run("spec", KILLED="proof")

    assert done.returncode == 1
    assert done.stdout.endswith(" passed, 1 failed\n")


def test_a_group_runs_and_installs_only_what_belongs_to_it(run, tmp_path):
    assert run("spec").returncode == 0

    started = re.findall(r"begin (\S+)", (tmp_path / "calls").read_text())
    assert sorted(started) == ["core-traces", "node-traces", "proof", "spec"]
    assert (tmp_path / "installed").read_text() == "curl java\ntest\n"


@pytest.mark.parametrize("group", ["specs", "spe.", "", "--help"])
def test_an_unknown_group_is_refused_before_anything_runs(run, tmp_path, group):
    done = run("spec", group)

    assert done.returncode == 2
    assert "choose from: tests chaos release packaging spec core" in done.stderr
    assert not (tmp_path / "installed").exists()


def test_the_workflow_has_a_job_for_each_group():
    workflow = (ROOT / ".github/workflows/tests.yml").read_text()
    (jobs,) = re.findall(r"group: \[(.*)\]", workflow)

    assert set(jobs.split(", ")) == {group for _, group, *_ in stages()}


def test_exactly_one_stage_runs_the_deep_tests_of_each_file():
    files = [path.relative_to(ROOT) for path in (ROOT / "tests").rglob("test_*.py")]
    runs = Counter()
    for _, _, _, *arguments in stages():
        for words in pytest_commands(arguments):
            ignored = {word.removeprefix("--ignore=") for word in words if "--ignore=" in word}
            paths = {word for word in words if word.split("/")[0] == "tests"}
            paths.discard(
                "tests/huffleraft/core/__pycache__"
            )  # make only looks whether that exists
            assert [path for path in paths | ignored if not (ROOT / path).exists()] == []
            if {"deep", "-mdeep", "deep and not repeat"}.intersection(words):
                runs.update(f for f in files if is_in(f, paths) and not is_in(f, ignored))

    assert {str(file): runs[file] for file in files if runs[file] != 1} == {}


def test_make_test_and_make_long_together_run_each_test_that_is_not_deep_once():
    chosen = [
        words[words.index("-m", 3) + 1]
        for _, _, _, *arguments in stages("tests")
        for words in pytest_commands(arguments)
        if "worksteal" in words and not any(word.startswith("tests") for word in words)
    ]

    for slow, long in product([False, True], repeat=2):
        markers = {"slow": slow, "long": long, "deep": False}
        assert sum(eval(expression, markers) for expression in chosen) == 1


def pytest_commands(arguments):
    """Return the words of each pytest command that make would run for *arguments*."""
    own = {"PATH": os.environ["PATH"]}  # without the variables of the make that runs this test
    printed = subprocess.check_output(["make", "-n", *arguments], cwd=ROOT, env=own, text=True)
    lines = printed.replace("\\\n", "").splitlines()
    return [shlex.split(line) for line in lines if " -m pytest " in line]


def is_in(file, paths):
    return not paths.isdisjoint(map(str, (file, *file.parents)))


@pytest.mark.long
def test_a_quick_test_fails_if_it_or_its_fixture_uses_a_process_or_a_port(tmp_path):
    (tmp_path / "test_it.py").write_text("""
import socket, subprocess, pytest

@pytest.fixture
def cleanup():
    yield
    subprocess.run(["true"])

def test_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))

def test_memory():
    pass

def test_process(cleanup):
    pass
""")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "tests.support.quick"],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert re.findall(r"^ERROR \S+::(\w+)", done.stdout, re.MULTILINE) == [
        "test_port",
        "test_process",
    ]
    assert "may not use socket.bind; mark it `pytest.mark.slow`" in done.stdout
