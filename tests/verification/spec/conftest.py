"""A fixture that finds the TLC model checker for the tests of the TLA+ specification."""

import pytest

from huffleraft.errors import CheckerMissing
from huffleraft.spec.tools import Tools, find_tools


@pytest.fixture(scope="session")
def tlc() -> Tools:
    """Return the TLA+ tools. If they are missing, skip the test."""
    try:
        return find_tools()
    except CheckerMissing as missing:
        pytest.skip(str(missing))
