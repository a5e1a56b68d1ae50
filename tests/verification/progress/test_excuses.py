"""The list of exceptions to progress agrees with the simulators."""

import re

import pytest

from tests.verification.progress.excuses import Excuse
from tests.verification.search.testing import ROOT

FOLDERS = {
    "core": "tests/verification/core_simulator",
    "hosts": "tests/huffleraft/driver/replica",
    "nodes": "tests/verification/node_simulator",
}


@pytest.mark.parametrize("simulator", FOLDERS)
def test_a_simulator_uses_exactly_the_exceptions_that_are_listed_for_it(simulator):
    source = "".join(path.read_text("utf-8") for path in (ROOT / FOLDERS[simulator]).glob("*.py"))
    listed = {excuse.name for excuse in Excuse if simulator in excuse.simulators}

    assert set(re.findall(r"excuse\(Excuse\.(\w+)\)", source)) == listed
