"""`.ci/run` runs every stage once, reports what failed, and resumes only what was earned."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.stages.table import TABLE

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
COMMAND = [sys.executable, "-m", "tests.stages"]
CI = {
    "test": "alone",
    "wheel": "waiting",
    "chaos": "waiting",
    "proof": "computing",
    "site": "computing",
}
"""The names and phases of the stages in the tests' own table."""
FULL = ["trio", "lowest", "guides", "search"]
ROW = '[{0}]\ncommand = "make {0}"\nbudget = 1000\nprograms = ["for-{0}"]\n'
STAGES = "".join(
    [
        *(f'{ROW.format(name)}phase = "{phase}"\n' for name, phase in CI.items()),
        *(f'{ROW.format(name)}full = true\nextras = ["{name}-extra"]\n' for name in FULL),
    ]
)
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
    """Change to a repository with a small table, a fake make, and nothing to install."""
    files = {
        "make": FAKE_MAKE,
        ".ci/programs": '#!/bin/sh\necho "$@" >>installed\n',
        ".ci/venv": '#!/bin/sh\necho "$@" >>installed\n',
        ".gitignore": "build\ncalls\ninstalled\npipe\n",
        TABLE: STAGES,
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


def test_every_stage_runs_once_and_the_phases_do_not_overlap():
    done = run()

    calls = [line.split()[1] for line in Path("calls").read_text().splitlines()]
    assert done.returncode == 0
    assert done.stdout.endswith(f"stages: {len(CI)} passed, 0 failed\n")
    assert started() == sorted(CI)
    assert calls[:2] == ["test", "test"]
    assert [CI[name] for name in calls] == [phase for phase in CI.values() for _ in range(2)]


def test_every_failed_stage_is_reported_and_the_others_still_run():
    done = run(FAILING="test chaos site")

    failed = re.findall(r"^FAILED .* (\S+)$", done.stdout, re.MULTILINE)
    assert done.returncode == 1
    assert sorted(failed) == ["chaos", "site", "test"]
    for part in done.stdout.split("=== summary"):
        assert sorted(re.findall(r"the error of (\S+)", part)) == sorted(failed)
    assert done.stdout.endswith(f"stages: {len(CI) - 3} passed, 3 failed\n")


def test_the_output_ends_with_the_failed_tests_and_their_first_errors():
    errors = [f"E   line {number}" for number in range(500)]
    failed = "FAILED tests/test_it.py::test_one - assert 1 == 2"
    output = ["___ test_one ___", *errors, failed, *["noise"] * 500]

    done = run("wheel", FAILING="wheel", OUTPUT="\n".join(output))

    heading = "=== why wheel failed (see build/ci/wheel.log)"
    assert done.stdout.splitlines()[-9:-1] == [heading, *errors[:6], failed]
    assert "E   line 499" in Path("build/ci/wheel.log").read_text()


def test_a_stage_that_is_killed_counts_as_failed():
    done = run(KILLED="proof")

    assert done.returncode == 1
    assert done.stdout.endswith(" passed, 1 failed\n")


def test_a_stage_that_is_over_its_budget_is_shown_and_passes():
    row = '[{0}]\ncommand = "make {0}"\nbudget = {1}\n'
    Path(TABLE).write_text(row.format("late", 0) + row.format("prompt", 1000))

    done = run()

    assert done.returncode == 0
    assert re.findall(r"(\w+) \(over its budget", done.stdout) == ["late"]


def test_a_line_that_fails_ends_its_stage():
    Path(TABLE).write_text('[both]\ncommand = "make first\\nmake second"\nbudget = 1000')

    assert run(FAILING="first").returncode == 1
    assert started() == ["first"]


def test_named_stages_run_and_install_only_what_belongs_to_them():
    assert run("proof", "guides").returncode == 0

    assert started() == ["guides", "proof"]
    assert Path("installed").read_text() == "for-guides for-proof\nguides-extra\n"


def test_listing_runs_nothing():
    lines = run("--list", "full").stdout.splitlines()

    assert [line.split()[0] for line in lines] == FULL
    assert started() == []


@pytest.mark.parametrize("name", ["proofs", "proo.", ""])
def test_an_unknown_stage_is_refused_before_anything_runs(name):
    done = run("proof", name)

    assert done.returncode == 2
    assert "choose from: full test wheel" in done.stderr
    assert not Path("installed").exists()


def test_the_full_run_repeats_only_what_has_not_passed_but_ci_repeats_everything():
    assert run("full", "site", FAILING="lowest", KILLED="guides").returncode == 1

    done = run("full", "site")

    assert done.returncode == 0
    assert started() == ["guides", "lowest", "site"]
    assert done.stdout.count("passed earlier") == len(FULL) - 2


def test_a_stage_that_is_named_runs_although_it_has_passed():
    run("full")

    run("search")

    assert started() == ["search"]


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
    assert run("full", **variables).returncode == 0
    subprocess.run(after, shell=True, check=True)

    run("full")

    assert started() == sorted(FULL)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_full_run_stops_its_stage_and_resumes_there(number):
    os.mkfifo("pipe")
    env = os.environ | {"HANGING": FULL[2]}
    with subprocess.Popen([*COMMAND, "full"], env=env, stdout=subprocess.PIPE) as process:
        with Path("pipe").open() as pipe:
            process.send_signal(number)
            pipe.read()  # returns once the stage's process has exited
        output, _ = process.communicate()

    assert process.returncode == 130
    assert f"not finished    {FULL[2]}\n".encode() in output
    assert output.endswith(b"2 passed, 0 failed, %d not finished\n" % len(FULL[2:]))
    assert run("full").returncode == 0
    assert started() == sorted(FULL[2:])
