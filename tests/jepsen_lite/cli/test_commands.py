"""How `jepsen-lite` finds its commands and reads their arguments."""

import subprocess
import sys

import pytest

from jepsen_lite.cli import app, main


def test_a_check_loads_no_other_command_and_no_fault(tmp_path):
    history = tmp_path / "history.jsonl"
    line = '{"process": 0, "type": "%s", "f": "%s", "value": 1}\n'
    history.write_text("".join(line % (t, f) for f in ("write", "read") for t in ("invoke", "ok")))
    program = (
        "import atexit, sys; from jepsen_lite.cli import main; "
        "atexit.register(lambda: print(*sys.modules, file=sys.stderr)); main()"
    )
    command = [sys.executable, "-c", program, "check", "--model", "register", history]

    loaded = set(subprocess.run(command, capture_output=True, text=True, check=True).stderr.split())

    assert "jepsen_lite.cli.check" in loaded
    assert not loaded & {"jepsen_lite.cli.run", "jepsen_lite.nemeses", "asyncio"}


def test_a_misspelled_command_gets_a_suggestion(capsys):
    with pytest.raises(SystemExit, match="254"):
        main(["shrnk"])

    assert "Did you mean 'shrink'?" in capsys.readouterr().err


def parse(name, *words):
    return app.get_command(None, name).make_context(name, list(words)).params


@pytest.mark.parametrize("name", ["run", "test", "campaign"])
@pytest.mark.parametrize(
    "text, seconds", [("2m", 120), ("90s", 90), ("1h", 3600), ("1.5", 1.5), ("1e2", 100)]
)
def test_a_time_limit_is_a_duration_or_a_number_of_seconds(name, text, seconds):
    assert parse(name, "--time-limit", text)["time_limit"] == seconds


@pytest.mark.parametrize("text", ["0.5", "61m", "nan", "-2", "2 minutes", "500ms", ""])
def test_an_unusable_time_limit_is_refused(capsys, text):
    with pytest.raises(SystemExit, match="254"):
        main(["run", "--time-limit", text])

    assert f"'--time-limit': {text!r} is not " in capsys.readouterr().err


def test_a_maelstrom_node_can_still_get_the_short_help_option():
    assert "args=-h" in parse("test", "--bin", "node", "--", "-h")["option"]


def test_a_rate_must_be_a_number(capsys):
    with pytest.raises(SystemExit, match="254"):
        main(["run", "--rate", "nan"])

    assert "'--rate': nan is not a number" in capsys.readouterr().err
