"""`huffleraft spec` on a specification that takes TLC a second."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from huffleraft.cli import main
from huffleraft.spec.specification import PACKAGED
from huffleraft.spec.tools import Tools
from tests.verification.trace_check.recording import record

COUNTERS = Path(__file__).parent / "counters"

pytestmark = pytest.mark.timeout(300)  # TLC takes a second or two of CPU for each run


@pytest.fixture
def copy(tmp_path: Path, tlc: Tools) -> Path:
    """A copy of the counters, to be changed."""
    assert tlc.jar.exists()
    return Path(shutil.copytree(COUNTERS, tmp_path / "counters"))


def change(file: Path, old: str, new: str) -> None:
    text = file.read_text()
    assert text.count(old) == 1
    file.write_text(text.replace(old, new))


def told(capsys: pytest.CaptureFixture[str], code: int, *args: str | Path) -> tuple[str, str]:
    """What the command writes to standard output and standard error."""
    with pytest.raises(SystemExit) as ended:
        main(["spec", *map(str, args)])
    out, err = capsys.readouterr()
    assert ended.value.code == code, out + err
    return out, err


@pytest.mark.full
def test_a_sound_model_has_the_counts_recorded(
    copy: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (copy / "counts.json").write_text('{"counters": {"distinct": 16, "generated": 40, "depth": 5}}')
    _, err = told(capsys, 1, "check", "--spec", copy)
    assert "16 states" in err
    out, err = told(capsys, 0, "check", "--spec", copy, "--record")
    assert (out.splitlines()[2].split()[:4], err) == (["counters", "17", "40", "5"], "")
    assert (copy / "counts.json").read_text() == (COUNTERS / "counts.json").read_text()


@pytest.mark.full
def test_a_counterexample_names_its_actions(copy: Path, capsys: pytest.CaptureFixture[str]) -> None:
    change(copy / "Counters.tla", "/\\ log' = SelectSeq", "/\\ log' = log \\* SelectSeq")

    out, err = told(capsys, 1, "check", "--spec", copy)

    assert "LogIsTrue does not hold" in err
    steps = [line.split()[1] for line in out.splitlines() if line.strip()[:1].isdigit()]
    assert steps == ["initial", "Count(s1,", "Forget(s1)"]


@pytest.mark.full
def test_an_action_that_no_model_takes_is_told(
    copy: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    change(copy / "Counters.tla", "/\\ count[i] = 2\n", "/\\ count[i] = 3\n")
    out, _ = told(capsys, 1, "check", "--spec", copy, "-o", "json")

    found = json.loads(out)
    assert found["models"]["counters"]["verdict"] == "clean"
    assert found["wrong"][-1] == "no model ever takes Forget"


@pytest.mark.full
def test_mutants_are_killed_and_controls_are_not(
    copy: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    out, _ = told(capsys, 0, "mutants", "--spec", copy)
    assert "killed by LogIsTrue" in out
    assert "harmless" in out

    change(copy / "mutants.toml", 'kills = "LogIsTrue"', 'kills = "Bounded"')
    out, _ = told(capsys, 1, "mutants", "count-twice", "--spec", copy, "-o", "json")
    (mutant,) = json.loads(out)["mutants"]
    assert mutant["failure"] == "caught by LogIsTrue instead of Bounded"


@pytest.mark.full
def test_a_random_walk_finds_what_is_far_away(
    copy: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    change(copy / "MCCounters.cfg", "Most = 4", "Most = 30")
    change(copy / "Counters.tla", "count[i] <= 2\n====", "Len(log) < 3\n====")

    out, err = told(capsys, 1, "simulate", "--spec", copy, "--behaviours", "50", "--seed", "7")
    assert "--seed 7" in out
    assert "Bounded does not hold" in err


@pytest.mark.parametrize("command", ["check", "mutants"])
def test_without_java_one_sentence_says_what_to_install(
    command: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("JAVA_HOME", raising=False)

    out, err = told(capsys, 3, command, "--spec", COUNTERS)

    assert "cannot run without Java; install" in err
    assert (out, len(err.splitlines())) == (f"specification: {COUNTERS}\n", 1)


@pytest.mark.long
@pytest.mark.parametrize("script", ["exit 0", "echo cannot reserve the heap; exit 1", "kill -9 $$"])
@pytest.mark.parametrize("command", ["check", "mutants", "simulate", "trace"])
def test_a_failure_of_tlc_is_no_verdict(
    command: str,
    script: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (java := tmp_path / "java").write_text(f"#!/bin/sh\n{script}\n")
    java.chmod(0o755)
    for name, value in (("PATH", tmp_path), ("TLA2TOOLS_JAR", java), ("JAVA_HOME", "")):
        monkeypatch.setenv(name, str(value))
    (trace := tmp_path / "trace.jsonl").write_text(record(0, 20))

    _, err = told(capsys, 3, command, *([trace] if command == "trace" else ["--spec", COUNTERS]))

    assert re.search("could not be checked|have no verdict|TLC failed on 1 of 1", err)


@pytest.mark.parametrize("inside", [".", "spec", None])
def test_the_specification_of_the_current_folder_is_used_and_named(
    inside: str | None,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    if inside:
        shutil.copytree(COUNTERS, inside, dirs_exist_ok=True)

    out, err = told(capsys, 2, "check", "unknown")

    assert out == f"specification: {tmp_path / inside if inside else PACKAGED}\n"
    assert f"there is no model 'unknown'; choose from {'counters' if inside else 'camp'}" in err


@pytest.mark.long
@pytest.mark.parametrize("command", ["check unknown --record", "vectors unknown"])
def test_the_installed_specification_is_written_only_on_request(
    command: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    assert "would write into the installed" in told(capsys, 2, *command.split())[1]
    assert "there is no" in told(capsys, 2, *command.split(), "--spec", PACKAGED)[1]
    monkeypatch.chdir(PACKAGED.parent)
    assert "there is no" in told(capsys, 2, *command.split())[1]


@pytest.mark.parametrize(
    "command",
    [
        "check counters --most 16",
        "check --most 16",
        "mutants --most 16",
        "mutants forget-later --quick",
    ],
)
def test_skipping_everything_is_no_pass(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert "nothing was checked" in told(capsys, 3, *command.split(), "--spec", COUNTERS)[1]


@pytest.mark.long
@pytest.mark.parametrize("signum,code", [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_whoever_stops_the_command_stops_tlc(
    signum: signal.Signals, code: int, tmp_path: Path
) -> None:
    """Java is a script here that says who it is, and then would run for ever."""
    java, born = tmp_path / "java", tmp_path / "born"
    os.mkfifo(born)
    java.write_text(f"#!/bin/sh\necho $$ > {born}\nexec sleep 1000\n")
    java.chmod(0o755)
    command = [sys.executable, "-m", "huffleraft", "spec", "check", "--spec", str(COUNTERS)]
    path = f"{tmp_path}:{os.environ['PATH']}"
    env = {**os.environ, "PATH": path, "TLA2TOOLS_JAR": str(java), "JAVA_HOME": ""}
    with subprocess.Popen(command, env=env, stderr=subprocess.PIPE) as process:
        pid = int(born.read_text())
        try:
            process.send_signal(signum)
            assert process.wait(30) == code
        finally:
            process.kill()  # else nobody would ever hear why this failed
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)
