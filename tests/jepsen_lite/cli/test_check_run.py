"""`jepsen-lite check` on a run folder repeats all checks, or says what the folder lacks."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from jepsen_lite.cli import main
from jepsen_lite.run_checks.record import ENDING, HISTORY
from tests.jepsen_lite.report.runs import stale_read
from tests.jepsen_lite.run_checks.test_checks import CORRECT_EVENTS, check_stored_run


def run_check(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    """Run `check` with *arguments*, and return its exit code, stdout and stderr."""
    with pytest.raises(SystemExit) as exited:
        main(["check", *arguments])
    out, err = capsys.readouterr()
    assert isinstance(exited.value.code, int)
    return exited.value.code, out, err


def test_all_checks_of_a_run_are_repeated(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    first = check_stored_run(tmp_path / "run", CORRECT_EVENTS)
    (tmp_path / "run" / "results.json").unlink()

    code, out, err = run_check(capsys, "--verbose", str(tmp_path / "run"))

    assert (code, err) == (0, "")
    headline, *lines, last = out.splitlines()
    assert (headline, last) == (first.headline, "verdict: true")
    holds, *checks = (line[2:] for line in lines if line.startswith("  "))
    assert holds.endswith("Held for up to: isolate-leader 2.0 s.")
    assert checks == [*map(str, first.checks)]
    assert f"report: {(tmp_path / 'run' / 'report.html').as_uri()}" in lines
    assert first.headline in (tmp_path / "run" / "report.html").read_text()
    assert str(first.checks[-1]) not in run_check(capsys, str(tmp_path / "run"))[1]
    written = json.loads((tmp_path / "run" / "results.json").read_text())
    assert written == first.to_json()


def test_the_exit_code_is_the_verdict_and_the_json_equals_the_stored_results(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    check_stored_run(tmp_path / "run", stale_read(seen="old"))

    code, out, _ = run_check(capsys, "--json", str(tmp_path / "run"))

    assert code == 1
    assert json.loads(out) == json.loads((tmp_path / "run" / "results.json").read_text())


def test_a_report_that_cannot_be_written_does_not_change_the_verdict(tmp_path, capsys):
    first = check_stored_run(tmp_path / "run", stale_read(seen="old"))
    (tmp_path / "run" / "report.html").mkdir()

    code, out, err = run_check(capsys, str(tmp_path / "run"))

    assert (code, out.splitlines()[0], out.splitlines()[-1]) == (
        1,
        first.headline,
        "verdict: false",
    )
    assert err.startswith("warning: cannot write the report")


def test_a_folder_without_a_run_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code, out, err = run_check(capsys, str(tmp_path))

    assert (code, out) == (254, "")
    assert err == (
        f"jepsen-lite: '{tmp_path}' is not a run folder: it has no history.jsonl; pass a run "
        "folder or a history\n"
    )
    assert not list(tmp_path.iterdir())


def test_the_suggested_command_checks_the_history_of_an_incomplete_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = tmp_path / "a run"
    check_stored_run(folder, CORRECT_EVENTS)
    (folder / ENDING).unlink()
    with (folder / HISTORY).open("ab") as history:
        history.write(b'{"process":17,"type":"inv')

    code, out, err = run_check(capsys, str(folder))

    assert (code, out) == (254, "")
    assert f"the run in '{folder}' is incomplete: it has no ending.json" in err
    suggested = shlex.split(err[err.index("jepsen-lite check ") :])[2:]
    code, out, err = run_check(capsys, *suggested)
    assert code == 0
    assert out.startswith("Linearizable")
    assert "is truncated and was skipped" in err


@pytest.mark.long
@pytest.mark.parametrize(
    "file,text,expected",
    [
        (ENDING, "", "cannot check the run in "),
        (ENDING, '{"seed": "one"}', "cannot check the run in "),
        (HISTORY, "{}\n", "': line 1: the field 'process' is missi"),
        ("faults.jsonl", "{}\n", "': faults.jsonl, line 1: "),
        ("statuses.jsonl", "no\n", "': statuses.jsonl, line 1: "),
    ],
)
def test_a_damaged_run_is_refused_in_one_sentence(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], file: str, text: str, expected: str
) -> None:
    check_stored_run(tmp_path / "run", CORRECT_EVENTS)
    (tmp_path / "run" / file).write_text(text)

    code, out, err = run_check(capsys, str(tmp_path / "run"))

    assert (code, out) == (254, "")
    assert expected in err
    assert err.count("\n") == 1


@pytest.mark.long
@pytest.mark.parametrize(
    "options", [("--model", "kv"), ("--budget", "9"), ("--mutants", "9"), ("--seed", "9")]
)
def test_options_for_a_history_file_are_refused_for_a_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], options: tuple[str, str]
) -> None:
    check_stored_run(tmp_path / "run", CORRECT_EVENTS)

    code, _, err = run_check(capsys, *options, str(tmp_path / "run"))

    assert code == 254
    assert "apply only to a history file" in err
