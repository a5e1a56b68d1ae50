"""A pytest plugin that ends an endless loop early, for parts whose tests each take a few seconds.

mutmut's own limit is a multiple of the time for all tests together. This one also applies to the
run without a mutant, so a test that is merely too slow cannot count as a kill.
"""

import signal

import pytest

CPU_SECONDS = 20


def pytest_runtest_setup() -> None:
    signal.signal(signal.SIGVTALRM, lambda *_: pytest.fail("the test seems to loop forever"))
    signal.setitimer(signal.ITIMER_VIRTUAL, CPU_SECONDS, 1)


def pytest_runtest_teardown() -> None:
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
