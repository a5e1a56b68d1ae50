"""Event loops whose time passes only while every task waits, and then at once.

For tests without sockets and threads: they wait for no election, and a busy machine deposes no
leader.  A module runs so by importing `anyio_backend`.
"""

import asyncio
import selectors

import anyio
import pytest
from trio.testing import MockClock


class LoopClock:
    """The time of the running event loop."""

    now = staticmethod(anyio.current_time)


class _JumpingSelector(selectors.DefaultSelector):
    now = 0.0

    def select(self, timeout: float | None = None):
        self.now += timeout or 0.0
        return super().select(None if timeout is None else 0)


class _JumpingLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self._jumping = _JumpingSelector()
        super().__init__(self._jumping)

    def time(self) -> float:
        return self._jumping.now


@pytest.fixture(params=["asyncio", "trio"])
def anyio_backend(request: pytest.FixtureRequest) -> object:
    """Each asynchronous test runs once on asyncio and once on trio."""
    if request.param == "trio":
        return "trio", {"clock": MockClock(autojump_threshold=0)}
    return "asyncio", {"loop_factory": _JumpingLoop}
