"""Each bug with a `UnitTest` check fails that test, which passes in its own run without the bug."""

import os
import re
import subprocess
import sys

import pytest

from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import UnitTest
from tests.verification.search.testing import ROOT

pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]

PLANT_AND_TEST = """
import sys, pytest
from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS
patch_imports(BUGS[sys.argv[1]].patches)
sys.exit(pytest.main(sys.argv[2:]))
"""


@pytest.mark.parametrize(
    "bug, check", [pytest.param(bug, check, id=bug.name) for bug, check in select(UnitTest)]
)
def test_a_planted_bug_fails_its_test(bug, check):
    options = ["-x", "--tb=native", "-p", "no:cacheprovider", "-m", "", "-k", check.words]
    command = [sys.executable, "-c", PLANT_AND_TEST, bug.name, *options]

    ran = subprocess.run(
        [*command, f"tests/huffleraft/{check.file}"],
        cwd=ROOT,
        env={**os.environ, "HUFFLERAFT_SEED": "1"},
        capture_output=True,
        text=True,
        check=False,
    )

    assert ran.returncode == pytest.ExitCode.TESTS_FAILED, ran.stdout + ran.stderr
    assert re.search("AssertionError|DID NOT RAISE", ran.stdout), f"a crash:\n{ran.stdout}"
