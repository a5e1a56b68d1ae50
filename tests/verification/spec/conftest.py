"""A fixture that finds the TLC model checker for the tests of the TLA+ specification."""

import os

import pytest

from huffleraft.errors import CheckerMissing
from huffleraft.spec.tools import Tools, find_tools


@pytest.fixture(scope="session")
def tlc() -> Tools:
    """Return the TLA+ tools. If they are missing, skip the test, or fail it in CI."""
    try:
        return find_tools()
    except CheckerMissing as missing:
        if os.environ.get("HUFFLERAFT_CI") == "1":
            raise
        pytest.skip(str(missing))
