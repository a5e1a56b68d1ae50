"""The pytest plugin of `make quick`. It fails each test that starts a process or uses a port."""

import sys

import pytest

FORBIDDEN = frozenset(
    {"os.fork", "os.posix_spawn", "os.system", "socket.bind", "socket.connect", "subprocess.Popen"}
)
"""The audit events that a quick test may not raise."""

_seen: set[str] = set()


def _record(event: str, _arguments: tuple[object, ...]) -> None:
    # An exception from here would leak the socket, and its warning would fail another test.
    if event in FORBIDDEN:
        _seen.add(event)


def pytest_collection_finish() -> None:
    """Install the audit hook that detects the use of processes and ports."""
    sys.addaudithook(_record)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Clear the audit events that were recorded before this test's setup."""
    _seen.clear()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown():
    """After the fixtures have cleaned up, fail the test if it used a process or a port."""
    yield
    if _seen:
        events = ", ".join(sorted(_seen))
        pytest.fail(f"a quick test may not use {events}; mark it `pytest.mark.slow`", pytrace=False)
