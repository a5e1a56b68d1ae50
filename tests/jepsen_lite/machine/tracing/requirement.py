"""What tests of the tracer need from the machine."""

import pytest

from jepsen_lite.machine.tracing.self_test import obstacle


def require_tracing():
    """Skip the test on a machine without ptrace."""
    if (why := obstacle()) is not None:
        pytest.skip(why)
