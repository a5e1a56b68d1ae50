"""The test programs still run under the names that released manuals give them."""

import subprocess
import sys
from importlib.util import find_spec

import pytest

from tests import FORMER_PATHS
from tests.project.public_api.signatures import ROOT


@pytest.mark.parametrize("former, current", FORMER_PATHS.items())
def test_a_former_path_leads_to_the_current_file(former, current):
    assert find_spec(f"tests.{former}").origin == find_spec(f"tests.{current}").origin


@pytest.mark.long
@pytest.mark.parametrize("program", ["diagram", "tools.search", "tools.known_bugs"])
def test_a_moved_program_runs(program):
    command = [sys.executable, "-m", f"tests.{program}", "--help"]

    assert subprocess.check_output(command, cwd=ROOT, text=True).startswith("usage:")
