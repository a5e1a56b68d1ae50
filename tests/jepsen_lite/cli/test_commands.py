"""How `jepsen-lite` finds its commands and reads their arguments."""

import subprocess
import sys

import pytest

from jepsen_lite.cli import main


def test_a_check_loads_no_other_command_and_no_fault(tmp_path):
    history = tmp_path / "history.jsonl"
    line = '{"process": 0, "type": "%s", "f": "write", "value": 1}\n'
    history.write_text(line % "invoke" + line % "ok")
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
