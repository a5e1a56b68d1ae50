"""`.ci/run` runs every stage once, reports what failed, and resumes only what was earned."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.stages.table import OUTSIDE_CI, TABLE, load_stages

pytestmark = pytest.mark.full

ROOT = Path(__file__).parents[2]
COMMAND = [sys.executable, "-m", "tests.stages"]
CI = [stage for stage in load_stages(ROOT) if stage.group not in OUTSIDE_CI]
RELEASE = [stage for stage in load_stages(ROOT) if stage.group == "release"]
FAKE_MAKE = """#!/bin/sh
echo "begin $1" >>calls
echo "end $1" >>calls
case " $EDITING " in *" $1 "*) touch edited ;; esac
case " $HANGING " in *" $1 "*) exec tail -f /dev/null >pipe ;; esac
case " $KILLED " in *" $1 "*) kill -KILL 0 ;; esac
case " $FAILING " in *" $1 "*) echo "${OUTPUT:-the error of $1}"; exit 2 ;; esac
test "$HUFFLERAFT_CI"
"""
COMMIT = (
    "git init -q && git add . && "
    "git -c user.name=test -c user.email= -c commit.gpgsign=false commit -qnm test --allow-empty"
)


@pytest.fixture(autouse=True)
def _checkout(tmp_path, monkeypatch):
    """Change to a repository with the real table, a fake make, and nothing to install."""
    files = {
        "make": FAKE_MAKE,
        ".ci/programs": '#!/bin/sh\necho "$@" >>installed\n',
        ".gitignore": "build\ncalls\ninstalled\npipe\n",
        TABLE: (ROOT / TABLE).read_text("utf-8"),
    }
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    for name in [name for name in os.environ if name.startswith(("GIT_", "HUFFLERAFT_CI"))]:
        monkeypatch.delenv(name)
    Path(".ci").mkdir()
    for name, text in files.items():
        Path(name).write_text(text)
        Path(name).chmod(0o755)
    subprocess.run(COMMIT, shell=True, check=True)


def run(*arguments, **variables):
    Path("calls").write_text("")
    env = os.environ | variables
    return subprocess.run(
        [*COMMAND, *arguments], env=env, capture_output=True, text=True, check=False
    )


def started():
    return sorted(re.findall(r"begin (\S+)", Path("calls").read_text()))


def targets(stages):
    return sorted(stage.command.split()[1] for stage in stages)


def test_every_stage_runs_once_and_the_phases_do_not_overlap():
    phases = {stage.command.split()[1]: stage.phase for stage in CI}

    done = run()

    calls = [line.split()[1] for line in Path("calls").read_text().splitlines()]
    assert done.returncode == 0
    assert done.stdout.endswith(f"stages: {len(CI)} passed, 0 failed\n")
    assert started() == targets(CI)
    assert calls[:2] == ["test", "test"]
    assert [phases[name] for name in calls] == [stage.phase for stage in CI for _ in range(2)]


def test_every_failed_stage_is_reported_and_the_others_still_run():
    done = run(FAILING="test dask proof site")

    failed = re.findall(r"^FAILED .* make (\S+)", done.stdout, re.MULTILINE)
    assert done.returncode == 1
    assert sorted(failed) == ["dask", "proof", "site", "test"]
    for part in done.stdout.split("=== summary"):
        assert sorted(re.findall(r"the error of (\S+)", part)) == sorted(failed)
    assert done.stdout.endswith(f"stages: {len(CI) - 4} passed, 4 failed\n")


def test_the_output_ends_with_the_failed_tests_and_their_first_errors():
    errors = [f"E   line {number}" for number in range(500)]
    failed = "FAILED tests/test_it.py::test_one - assert 1 == 2"
    output = ["___ test_one ___", *errors, failed, *["noise"] * 500]

    done = run("packaging", FAILING="wheel", OUTPUT="\n".join(output))

    heading = "=== why make wheel failed (see build/ci/wheel.log)"
    assert done.stdout.splitlines()[-9:-1] == [heading, *errors[:6], failed]
    assert "E   line 499" in Path("build/ci/wheel.log").read_text()


def test_a_stage_that_is_killed_counts_as_failed():
    done = run("spec", KILLED="proof")

    assert done.returncode == 1
    assert done.stdout.endswith(" passed, 1 failed\n")


def test_a_stage_that_is_over_its_budget_is_shown_and_passes():
    row = '[{0}]\ncommand = "make {0}"\ngroup = "all"\nbudget = {1}\n'
    Path(TABLE).write_text(row.format("late", 0) + row.format("prompt", 1000))

    done = run()

    assert done.returncode == 0
    assert re.findall(r"make (\w+) \(over its budget", done.stdout) == ["late"]


def test_a_group_runs_and_installs_only_what_belongs_to_it():
    assert run("spec").returncode == 0

    assert started() == ["core-traces", "node-traces", "proof", "spec"]
    assert Path("installed").read_text() == "java\n"


def test_listing_runs_nothing():
    lines = run("--list", "packaging").stdout.splitlines()

    assert lines[-1].split() == ["computing", "packaging", "npm", "site"]
    assert started() == []


@pytest.mark.parametrize("group", ["specs", "spe.", ""])
def test_an_unknown_group_is_refused_before_anything_runs(group):
    done = run("spec", group)

    assert done.returncode == 2
    assert "choose from: tests chaos packaging spec core release weekly" in done.stderr
    assert not Path("installed").exists()


def test_the_release_check_repeats_only_what_has_not_passed_but_ci_repeats_everything():
    assert run("release", "packaging", FAILING="lowest", KILLED="guides").returncode == 1

    done = run("release", "packaging")

    assert done.returncode == 0
    assert started() == ["guides", "lowest", "site", "wheel"]
    assert done.stdout.count("passed earlier") == len(RELEASE) - 2


@pytest.mark.parametrize(
    "before, variables, after",
    [
        ("", {}, COMMIT),
        ("", {}, "echo >>make"),
        ("", {}, "touch new"),
        ("touch new", {}, "rm new"),
        ("rm -rf .git", {}, ""),
        ("", {"EDITING": "trio"}, "rm edited"),
        ("", {"ARGS": "-k something"}, ""),
    ],
)
def test_a_pass_of_other_code_or_with_other_options_does_not_count(before, variables, after):
    subprocess.run(before, shell=True, check=True)
    assert run("release", **variables).returncode == 0
    subprocess.run(after, shell=True, check=True)

    run("release")

    assert started() == targets(RELEASE)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_release_check_stops_its_stage_and_resumes_there(number):
    os.mkfifo("pipe")
    env = os.environ | {"HANGING": RELEASE[2].name}
    with subprocess.Popen([*COMMAND, "release"], env=env, stdout=subprocess.PIPE) as process:
        with Path("pipe").open() as pipe:
            process.send_signal(number)
            pipe.read()  # returns once the stage's process has exited
        output, _ = process.communicate()

    assert process.returncode == 130
    assert f"not finished    {RELEASE[2].command}\n".encode() in output
    assert output.endswith(b"2 passed, 0 failed, %d not finished\n" % len(RELEASE[2:]))
    assert run("release").returncode == 0
    assert started() == targets(RELEASE[2:])
