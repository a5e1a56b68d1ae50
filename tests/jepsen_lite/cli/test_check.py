"""`jepsen-lite check` on a history file: its verdicts, exit codes, JSON and error messages."""

from __future__ import annotations

import json
import re
import socket
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from jepsen_lite.cli import main
from tests.jepsen_lite.history.lines import did, encode_lines, fail, info, invoke, ok

VALID = (*did(0, "write", 1), *did(0, "read", 1))
STALE = (*VALID, *did(0, "write", 2), *did(1, "read", 1))

PAGE = Path(__file__).parents[3] / "docs" / "jepsen-lite" / "checking-histories.md"


@dataclass(frozen=True, slots=True)
class Output:
    """The exit code and the output of a command."""

    code: int
    out: str
    err: str


@pytest.fixture
def check(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Check:
    """Return a function that runs the command in this process."""
    return Check(tmp_path / "history.jsonl", capsys)


class Check:
    """Runs `jepsen-lite` in this process, and has a path for the history to check."""

    def __init__(self, path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self.path = path
        self._capsys = capsys

    def file(self, text: bytes, *options: str) -> Output:
        """Write *text* to the history file, and check it with *options*."""
        self.path.write_bytes(text)
        return self("check", *options, str(self.path))

    def __call__(self, *arguments: str) -> Output:
        with pytest.raises(SystemExit) as exited:
            main(arguments)
        out, err = self._capsys.readouterr()
        assert isinstance(exited.value.code, int)
        return Output(exited.value.code, out, err)


def hard_to_decide(key: str) -> bytes:
    """Return operations on *key* that a search with a budget of one state cannot decide."""
    return encode_lines(
        (
            *(invoke(at, "write", at, key=key) for at in range(4)),
            *(ok(at, "write", at, key=key) for at in range(4)),
            *did(0, "read", 0, key=key),
        )
    )


@pytest.mark.long
@pytest.mark.parametrize(
    "lines,options,code,expected",
    [
        (VALID, (), 0, "Linearizable: found and verified a valid order for 2 operations."),
        (STALE, (), 1, "Not linearizable: process 1 read 1, although process 0's write of 2"),
        (VALID * 2, ("--budget", "1"), 2, "Unknown whether 4 operations are linearizable."),
    ],
    ids=["true", "false", "unknown"],
)
def test_the_exit_code_of_the_process_is_the_verdict(
    tmp_path: Path, lines: tuple[dict[str, object], ...], options: tuple[str, ...], code: int,
    expected: str,
) -> None:  # fmt: skip
    path = tmp_path / "history.jsonl"
    path.write_bytes(encode_lines(lines))
    command = [sys.executable, "-m", "jepsen_lite", "check", "--model", "register", *options]

    run = subprocess.run([*command, str(path)], capture_output=True, text=True, check=False)

    assert (run.returncode, run.stderr) == (code, "")
    assert run.stdout.startswith(expected)


def test_the_example_in_the_manual_prints_what_the_page_says(check: Check) -> None:
    page = (PAGE).read_text()
    history, console = re.findall(r"```(?:json|console)\n(.*?)```", page, re.DOTALL)[:2]
    command, expected = console.removeprefix("$ jepsen-lite ").split("\n", 1)
    check.path.write_text(history)

    output = check(*command.replace("history.jsonl", str(check.path)).split())

    assert (output.code, output.out, output.err) == (1, expected, "")


@pytest.mark.parametrize("model", ["register", "cas-register", "kv"])
def test_each_model_accepts_a_valid_history_and_rejects_an_invalid_one(
    check: Check, model: str
) -> None:
    fields = {"key": "x"} if model == "kv" else {}

    write, read = did(0, "write", 1, **fields), did(0, "read", 1, **fields)

    valid = check.file(encode_lines((*write, *read)), "--model", model)
    stale = check.file(encode_lines(read), "--model", model)

    assert (valid.code, stale.code) == (0, 1)


def test_a_malformed_history_exits_254_and_names_the_line(check: Check) -> None:
    output = check.file(encode_lines((*VALID, ok(0, "read", 1))), "--model", "register")

    assert (output.code, output.out) == (254, "")
    assert output.err.startswith("jepsen-lite: '")
    assert output.err.endswith(
        "history.jsonl' is not a register history: line 5: 'ok' has no invocation: process 0 has "
        f"no operation in flight (see {PAGE} for the format)\n"
    )


def test_a_truncated_line_is_reported_with_the_verdict(check: Check) -> None:
    output = check.file(encode_lines(VALID) + b'{"proc', "--model", "register")

    assert output.code == 0
    assert " Line 5 is truncated and was skipped. " in output.out
    assert output.err == "warning: line 5 is truncated and was skipped\n"


def test_the_verdict_is_unknown_if_no_operation_read_a_value(check: Check) -> None:
    """A converter that drops the results of reads produces such a history."""
    writes = (*did(0, "write", 1), *did(0, "write", 2), invoke(1, "read"))

    without_result = check.file(encode_lines(writes), "--model", "register")
    with_result = check.file(encode_lines((*writes, ok(1, "read", 2))), "--model", "register")

    assert (without_result.code, with_result.code) == (2, 0)
    assert without_result.out.startswith("Unknown: no read succeeded")
    assert " operations. In all," in with_result.out


@pytest.mark.long
@pytest.mark.parametrize(
    "text",
    [
        *(b"", b"\n\n", b"\xef\xbb\xbf", b"[]", b"; a comment\n", b'{"process":0,"type":"in'),
        encode_lines(({"process": "nemesis"},)),
        encode_lines((invoke(0, "write", 1), invoke(1, "read"))),
        encode_lines((invoke(0, "write", 1), info(0, "write", 1))),
    ],
    ids=[
        *(
            "no bytes",
            "blank lines",
            "only a byte-order mark",
            "an empty list",
            "a comment",
            "a truncated line",
        ),
        *("only the nemesis", "operations that never complete", "operations of unknown outcome"),
    ],
)
def test_a_file_without_a_completed_operation_is_refused(check: Check, text: bytes) -> None:
    """A converter that fails, or that drops the completions, produces such a file."""
    output = check.file(text, "--model", "register")

    assert (output.code, output.out) == (254, "")
    assert "has no completed operation" in output.err
    assert f"so there is nothing to check (see {PAGE} for the format)" in output.err


def test_an_unknown_verdict_names_the_key_and_the_furthest_event(check: Check) -> None:
    output = check.file(hard_to_decide("busy"), "--model", "kv", "--budget", "1")

    assert output.code == 2
    assert output.out == (
        "Unknown whether 5 operations on 1 key are linearizable. "
        'Key "busy": the search gave up after visiting 1 state; it could not get past '
        "line 6, process 1 ok write 1. "
        "In all, 5 of 5 operations completed: 5 ok and 0 failed.\n"
    )


def test_a_false_key_outweighs_an_unknown_key_and_both_are_named(check: Check) -> None:
    false = encode_lines(did(9, "read", 7, key="wrong"))

    output = check.file(hard_to_decide("busy") + false, "--model", "kv", "--budget", "1")

    assert output.code == 1
    assert output.out.startswith('Not linearizable on 1 of 2 keys: key "wrong": process 9 read 7')
    assert 'Key "busy": the search gave up after visiting 1 state;' in output.out


def test_an_unknown_key_outweighs_a_true_key(check: Check) -> None:
    true = encode_lines(did(9, "write", 7, key="right"))

    assert check.file(hard_to_decide("busy") + true, "--model", "kv", "--budget", "1").code == 2


def test_the_json_result_has_the_verdict_the_message_and_the_proof(check: Check) -> None:
    output = check.file(encode_lines(STALE), "--model", "register", "--json")

    result = json.loads(output.out)
    assert (output.code, result["valid"]) == (1, False)
    assert result["message"].startswith("Not linearizable")
    assert result["violation"]["line"] == 8
    assert result["per_key"][0]["operations"] == 4


def test_a_pass_reports_how_many_injected_stale_reads_were_caught(check: Check) -> None:
    lines = [line for value in range(5) for f in ("write", "read") for line in did(0, f, value)]

    output = check.file(encode_lines(tuple(lines)), "--model", "register", "--mutants", "20")

    assert output.code == 0
    assert "caught 20 of 20 stale reads injected as a test (100%). " in output.out


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments,expected",
    [
        ((), "Missing command"),
        (("judge",), "No such command 'judge'"),
        (("check",), "Missing argument 'PATH'"),
        (("check", "--model", "register"), "Missing argument 'PATH'"),
        (
            ("check", "nowhere"),
            "--model is required to check 'nowhere'; choose from register, cas-",
        ),
        (("check", "--model", "long-fork", "nowhere"), "no model named 'long-fork'; choose from"),
        (("check", "--model", "kv", "--budget", "0", "nowhere"), "Invalid value for '--budget'"),
        (("check", "--model", "kv", "--mutants", "-1", "x"), "Invalid value for '--mutants'"),
        (("check", "--wat", "nowhere"), "No such option '--wat'"),
        (("check", "--model", "kv", "one", "two"), "Got unexpected extra argument"),
        (("check", "--model", "kv", "nowhere"), "cannot read 'nowhere': No such file"),
        (("check", "--model", "kv", "a" * 300), "aaa': File name too long"),
        (("check", "--model", "kv", "a\x1b[2J"), "cannot read 'a\\x1b[2J': No such file"),
    ],
)
def test_invalid_arguments_exit_254_with_one_sentence(
    check: Check, tmp_path: Path, monkeypatch: pytest.MonkeyPatch,
    arguments: tuple[str, ...], expected: str,
) -> None:  # fmt: skip
    monkeypatch.chdir(tmp_path)

    output = check(*arguments)

    assert (output.code, output.out) == (254, "")
    assert expected in output.err
    assert output.err.startswith("jepsen-lite: ")
    assert output.err.count("\n") == 1


def test_a_file_that_cannot_be_read_exits_254(
    check: Check, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)  # a socket's path has to be short
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("history.jsonl")

        output = check("check", "--model", "kv", "history.jsonl")

    assert (output.code, output.out) == (254, "")
    assert output.err.startswith("jepsen-lite: cannot read 'history.jsonl': ")


@pytest.mark.parametrize(
    "value, shown",
    [
        ("привет", "привет"),
        ("caf\N{LATIN SMALL LETTER E WITH ACUTE}", "caf\N{LATIN SMALL LETTER E WITH ACUTE}"),
        ("cafe\N{COMBINING ACUTE ACCENT}", r"cafe\u0301"),
        ("a\N{NO-BREAK SPACE}b", r"a\u00a0b"),
        ("a\N{RIGHT-TO-LEFT OVERRIDE}b", r"a\u202eb"),
    ],
    ids=ascii,
)
def test_a_finding_escapes_only_text_that_could_mislead(
    check: Check, value: str, shown: str
) -> None:
    lines = (invoke(1, "read"), ok(1, "read", value))

    assert f'read "{shown}"' in check.file(encode_lines(lines), "--model", "register").out


def test_control_characters_in_a_history_are_escaped_in_the_output(check: Check) -> None:
    lines = (
        *(invoke("\x1b[2J", "write", "\x07"), ok("\x1b[2J", "write", "\x07", node="\ud800\n")),
        *(invoke(1, "read"), ok(1, "read", None, served_by="\x1b[31m", term="\x1b")),
    )

    output = check.file(encode_lines(lines), "--model", "register")

    assert output.code == 1
    assert output.out.isascii()
    assert "\x1b" not in output.out + output.err
    assert output.out.count("\n") == 1


def test_an_internal_error_exits_255_and_says_what_to_report(
    check: Check, monkeypatch: pytest.MonkeyPatch
) -> None:
    def crash(*_: object, **__: object) -> None:
        raise RuntimeError("lost\nin \x1bth\udcffught")

    monkeypatch.setattr("jepsen_lite.checkers.linearizability.registers.search_history", crash)
    text = encode_lines(VALID)

    output = check.file(text, "--model", "register")

    assert (output.code, output.out) == (255, "")
    assert output.err.startswith(
        "jepsen-lite: internal error, a bug in jepsen-lite: RuntimeError: lost in "
        "\\x1bth\\udcffught "
        "(in test_check.py, line "
    )
    assert output.err.endswith(
        "please report this message together with the files used by this command: "
        f"jepsen-lite check --model register {check.path}\n"
    )
    assert output.err.count("\n") == 1
    assert check.path.read_bytes() == text


def test_a_history_that_does_not_fit_the_model_exits_254(check: Check) -> None:
    lines = invoke(0, "cas", [1, 2]), fail(0, "cas", [1, 2]), *VALID

    assert check.file(encode_lines(lines), "--model", "cas-register").code == 0
    assert check.file(encode_lines(lines), "--model", "register").code == 254
    assert (
        check.file(encode_lines((*lines, info(0, "cas", [1, 2]))), "--model", "cas-register").code
        == 254
    )


def test_the_number_of_completed_operations_is_reported(check: Check) -> None:
    text = encode_lines((*VALID, invoke(1, "read"), fail(1, "read"), invoke(1, "read")))

    output = check.file(text, "--model", "register")
    as_json = json.loads(check.file(text, "--model", "register", "--json").out)

    assert output.code == 0
    assert output.out.endswith(". In all, 3 of 4 operations completed: 2 ok and 1 failed.\n")
    assert as_json["operations"] == {"total": 4, "ok": 2, "fail": 1, "unknown": 1}


@pytest.mark.long
@pytest.mark.parametrize(
    "options,expected",
    [
        (("-m", "register", "--option", "initial"), "--option needs NAME=VALUE"),
        (("-m", "register", "-c", "serializable"), "has no option 'consistency'; its options: "),
        (("-m", "register", "--option", "budget=x"), "the option 'budget' cannot be \"x\""),
        (("-m", "mutex"), 'line 1: the mutex model has no operation "write"'),
        (("-m", "list-append"), "is not a list-append history: line "),
        (("-m", "no_such_module:step"), "No module named 'no_such_module'"),
        (("-m", "math:pi"), "the model 'math:pi' is not a function"),
        (("-m", "math:sqrt"), "the model failed on Call(f='write'"),
    ],
)
def test_a_model_that_cannot_check_the_file_is_refused_in_one_sentence(
    check: Check, options: tuple[str, ...], expected: str
) -> None:
    output = check.file(encode_lines(VALID), *options)

    assert (output.code, output.out, output.err.count("\n")) == (254, "", 1)
    assert expected in output.err


def test_the_model_in_the_manual_is_found_in_the_current_folder(
    check: Check, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    page = (Path(__file__).parents[3] / "docs" / "jepsen-lite" / "extending.md").read_text()
    (tmp_path / "stack.py").write_text(re.findall(r"```python\n(.*?)```", page, re.DOTALL)[0])
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    pushes = *did(0, "push", [1, 1]), *did(0, "push", [2, 2]), invoke(0, "pop")
    options = "--model", "stack:step", "--option", "initial=[]"

    assert check.file(encode_lines((*pushes, ok(0, "pop", [2, 2]))), *options).code == 0
    assert check.file(encode_lines((*pushes, ok(0, "pop", [1, 1]))), *options).code == 1


def test_a_report_is_written_but_never_over_the_history(check: Check, tmp_path: Path) -> None:
    written = check.file(
        encode_lines(STALE), "-m", "register", "--report", str(tmp_path / "page.html")
    )
    refused = check.file(encode_lines(STALE), "-m", "register", "--report", str(check.path))

    assert (written.code, refused.code) == (1, 254)
    assert "1 read was stale" in (tmp_path / "page.html").read_text()
    assert check.path.read_bytes() == encode_lines(STALE)


def test_export_prints_each_event_of_a_long_history_on_a_line_of_its_own(check: Check) -> None:
    check.path.write_bytes(encode_lines(VALID * 251))

    lines = check("export", str(check.path)).out.splitlines()

    assert [line.partition(",")[0] for line in lines] == [f"{{:index {n}" for n in range(1004)]


def test_export_prints_the_history_of_a_run_or_of_one_key(check: Check) -> None:
    check.path.write_bytes(
        encode_lines((*did(0, "write", 1, key="a"), *did(0, "write", 2, key="b")))
    )

    whole = check("export", str(check.path.parent))
    one_key = check("export", str(check.path), "--key", "b")
    no_key = check("export", str(check.path), "--key", "c")

    assert re.findall(":value (.*)}", whole.out) == ['["a" 1]'] * 2 + ['["b" 2]'] * 2
    assert re.findall(":value (.*)}", one_key.out) == ["2", "2"]
    assert (no_key.code, no_key.out) == (254, "")
