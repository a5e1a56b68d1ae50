"""A run that release 0.6.0 stored keeps its finding and its diagram."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.long
def test_a_stored_finding_still_names_its_message(tmp_path):
    shutil.unpack_archive(Path(__file__).with_name("run-0.6.0.zip"), tmp_path)
    command = [sys.executable, "-m", "jepsen_lite", "check", "--verbose", tmp_path]

    done = subprocess.run(command, capture_output=True, text=True, check=False)

    assert done.returncode == 1
    assert "the response to ADD from database to app.1 was lost" in done.stdout
    assert "by role: 1 on app, 1 on database" in done.stdout
    assert "response to INCREMENT" in (tmp_path / "report.html").read_text()
