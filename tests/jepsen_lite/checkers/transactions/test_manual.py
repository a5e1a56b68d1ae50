"""The example in docs/jepsen-lite/isolation-levels.md prints what the page says."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

PAGE = Path(__file__).parents[4] / "docs" / "jepsen-lite" / "isolation-levels.md"


@pytest.mark.long
def test_the_example_prints_what_the_page_says(tmp_path):
    blocks = dict(re.findall(r"^```(\w+)\n(.*?)^```", PAGE.read_text(), re.DOTALL | re.MULTILINE))
    (tmp_path / "history.jsonl").write_text(blocks["json"])
    command, _, expected = blocks["console"].partition("\n")
    arguments = [sys.executable, "-m", "jepsen_lite", *shlex.split(command)[2:]]
    done = subprocess.run(arguments, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, expected)
