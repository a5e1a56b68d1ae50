"""An invalid command line is reported in one sentence, before anything is changed."""

from pathlib import Path

import pytest

from huffleraft import __version__
from huffleraft.cli import main
from huffleraft.cli.common.exits import EXIT_CODES
from huffleraft.cli.common.security import token_file
from tests.support.processes import Running

MEMBERS = "n1=127.0.0.1:7301,n2=127.0.0.1:7302"

UNREADABLE = [
    (["--listen", "7201"], "'7201' is not an address: expected HOST:PORT"),
    (["--listen", "::1:7201"], "an IPv6 address must be in brackets"),
    (["--advertise", "a:b"], "'a:b' is not an address"),
    (["--id", "n 1"], "'n 1' is not a node id"),
    (["--bootstrap", "n1"], "'n1' is not an initial member"),
    (["--join", "127.0.0.1"], "'127.0.0.1' is not an address"),
    (["--join", "127.0.0.1:7301,"], "'' is not an address"),
    (["--join", "127.0.0.1:0"], "port 0 is not valid here"),
    (["--election-ms", "600"], "'600' is not a range"),
    (["--backend", "curio"], "'curio' is not one of"),
    (["--nope"], "No such option '--nope'"),
]

UNWORKABLE = [
    (["--advertise", "0.0.0.0:7301"], "0.0.0.0:7301 cannot be advertised"),
    (["--advertise", "[::]:7301"], "[::]:7301 cannot be advertised"),
    (["--listen", "0.0.0.0:7301"], "give its real address with --advertise"),
    (["--bootstrap", MEMBERS], "use --id to specify"),
    (["--id", "n3", "--bootstrap", MEMBERS], "--id n3 is not in --bootstrap"),
    (
        ["--id", "n1", "--bootstrap", MEMBERS, "--advertise", "127.0.0.1:9"],
        "--advertise is 127.0.0.1:9, but --bootstrap has 127.0.0.1:7301",
    ),
    (
        ["--id", "n1", "--bootstrap", MEMBERS, "--join", "127.0.0.1:7302"],
        "cannot both join a cluster (--join) and be an initial member (--bootstrap)",
    ),
    (["--learner"], "--learner requires --join"),
    (
        ["--join", "127.0.0.1:7302", "--listen", "0.0.0.0:7301"],
        "give its real address with --advertise",
    ),
    (["--election-ms", "1200-600"], "give the lower one first"),
    (["--heartbeat-ms", "0"], "heartbeat is 0.0; it must be a number above 0"),
    (["--heartbeat-ms", "700"], "the heartbeat (0.7 s) must be shorter"),
    (["--snapshot-entries", "0"], "snapshot_entries is 0; it must be a number above 0"),
    (["--trailing-entries", "-1"], "limit trailing_entries is -1; it must be at least 0"),
    (["--retained-mib", "-1"], "limit retained_bytes is -1048576; it must be at least 0"),
    (["--clock-drift", "1"], "clock_drift is 1; expected a fraction below 1"),
    (["--clock-drift", "0"], "clock_drift is 0.0; it must be a number above 0"),
    (["--request-timeout", "nan"], "request_timeout is nan"),
]


def error_line_of(capsys: pytest.CaptureFixture[str], code: int, *args: str | Path) -> str:
    """Check that a command exits with *code* and prints one error line, and return that line."""
    with pytest.raises(SystemExit) as exited:
        main([str(arg) for arg in args])
    out, err = capsys.readouterr()
    assert exited.value.code == code, err
    assert not out
    output = [line for line in err.splitlines() if line.startswith(("huffleraft: ", "Error: "))]
    assert len(output) == 1, err
    return output[0]


@pytest.mark.long
@pytest.mark.parametrize("options,message", UNREADABLE)
def test_an_unreadable_option_is_a_usage_error(
    options: list[str], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data_dir = tmp_path / "data"

    assert message in error_line_of(capsys, 2, "serve", "--data-dir", data_dir, *options)
    assert not data_dir.exists()


@pytest.mark.long
@pytest.mark.parametrize("options,message", UNWORKABLE)
def test_options_that_cannot_work_together_are_reported(
    options: list[str], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data_dir = tmp_path / "data"

    assert message in error_line_of(capsys, 16, "serve", "--data-dir", data_dir, *options)
    assert not data_dir.exists()


@pytest.mark.long
@pytest.mark.parametrize(
    "typed,suggestion",
    [
        ("kv set a 1", "`huffleraft kv put`"),
        ("get a", "`huffleraft kv get`"),
        ("set a 1", "`huffleraft kv put`"),
        ("del a", "`huffleraft kv delete`"),
        ("ls", "`huffleraft kv list` or `huffleraft token list`"),
        ("kv gte a", "`huffleraft kv get`"),
        ("status", "`huffleraft cluster status`"),
        ("remove n1", "`huffleraft kv delete` or `huffleraft cluster remove`"),
        ("srve", "`huffleraft serve`"),
        ("SET a 1", "`huffleraft kv put`"),
        ("kv help", "`huffleraft kv --help`"),
        ("version", "`huffleraft --version`"),
    ],
)
def test_an_unknown_command_gets_a_suggestion(
    typed: str, suggestion: str, capsys: pytest.CaptureFixture[str]
) -> None:
    output = error_line_of(capsys, 2, *typed.split())

    assert output.endswith(f"Did you mean {suggestion}?")


@pytest.mark.parametrize(
    "typed,suggestion",
    [
        ("--endpoints h:1 kv get a", "huffleraft kv get --endpoints ..."),
        ("cluster --endpoints h:1 status", "huffleraft cluster status --endpoints ..."),
        ("kv get a --token-file=x", "huffleraft kv --token-file ... get"),
        ("cluster status --tls-ca x", "huffleraft cluster --tls-ca ... status"),
        ("--data-dir x serve", "huffleraft serve --data-dir ..."),
    ],
)
def test_a_misplaced_option_gets_a_suggestion_with_its_correct_position(
    typed: str, suggestion: str, capsys: pytest.CaptureFixture[str]
) -> None:
    output = error_line_of(capsys, 2, *typed.split())

    assert output.endswith(f" here. Did you mean `{suggestion}`?")


def test_a_word_that_resembles_no_command_gets_no_suggestion(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert error_line_of(capsys, 2, "xyzzy") == "Error: No such command 'xyzzy'."


def test_serve_requires_a_data_directory(capsys: pytest.CaptureFixture[str]) -> None:
    assert "Missing option '--data-dir'" in error_line_of(capsys, 2, "serve")


@pytest.mark.long
def test_a_real_process_exits_with_the_code_of_its_invalid_option(tmp_path: Path) -> None:
    with Running("serve", "--data-dir", tmp_path, "--advertise", "[::]:1") as running:
        assert running.end() == 16
        assert "[::]:1 cannot be advertised" in running.error_line()
        assert running.out == []


def test_the_help_of_serve_ends_with_the_exit_codes(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exited:
        main(["serve", "--help"])

    assert exited.value.code == 0
    output = [line.strip() for line in capsys.readouterr().out.splitlines()]
    assert all(f"{code}  {meaning}" in output for code, meaning in EXIT_CODES.items())


def test_the_version_is_printed(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exited:
        main(["--version"])

    assert exited.value.code == 0
    assert capsys.readouterr().out == f"huffleraft {__version__}\n"


def test_ctrl_c_ends_a_command_silently_with_130(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupt(**_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("huffleraft.cli.examples.commands.examples.callback", interrupt)

    with pytest.raises(SystemExit, match="130"):
        main(["examples"])
    assert capsys.readouterr() == ("", "")


def test_showing_the_configuration_leaves_the_data_directory_required(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with pytest.raises(SystemExit, match="0"):
        main(["config", "show"])
    capsys.readouterr()

    assert "Missing option '--data-dir'" in error_line_of(capsys, 2, "serve")


def test_a_token_file_applies_only_to_the_command_that_names_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    seen = []
    monkeypatch.setattr("huffleraft.cli.kv.requests.delete", lambda *_: seen.append(token_file()))

    for options in (["--token-file", "token"], []):
        with pytest.raises(SystemExit, match="0"):
            main(["kv", *options, "delete", "key"])

    assert seen == [Path("token"), None]


def test_nan_is_in_no_range(capsys: pytest.CaptureFixture[str]) -> None:
    assert "not a number" in error_line_of(capsys, 2, "kv", "lock", "key", "true", "--wait", "nan")
