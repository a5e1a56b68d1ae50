"""What tests of the tracer need from the machine."""

import os

import pytest

from jepsen_lite.machine.tracing.self_test import obstacle


def require_tracing():
    """Skip the test on a machine without ptrace. In CI, fail instead."""
    if (why := obstacle()) is not None:
        (pytest.fail if os.environ.get("HUFFLERAFT_CI") == "1" else pytest.skip)(why)
