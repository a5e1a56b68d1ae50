"""Event loops that skip all waiting: when every task waits, time jumps to the next timer.

They are for tests without sockets or threads. Such a test does not wait for elections, and a busy
machine cannot make it miss a deadline. To use them in a module, import `anyio_backend`.
"""

import asyncio
import selectors

import anyio
import pytest
from trio.testing import MockClock

from huffleraft.node.runtime.clock import BoottimeClock


class LoopClock:
    """The time of the running event loop."""

    now = staticmethod(anyio.current_time)


class InstantLoop(asyncio.SelectorEventLoop):
    """An event loop in virtual time. It raises RuntimeError if it would otherwise wait forever."""

    def __init__(self):
        self.seconds = 0.0
        selector = selectors.SelectSelector()
        selector.select = self._skip
        super().__init__(selector)

    def time(self):
        return self.seconds

    def _skip(self, timeout):
        if timeout is None:
            raise RuntimeError("deadlock: every task is waiting, and no timer is set")
        self.seconds += timeout
        return []


@pytest.fixture(params=["asyncio", "trio"])
def anyio_backend(request):
    """Run each asynchronous test on asyncio and on trio, in virtual time."""
    if request.param == "trio":
        return "trio", {"clock": MockClock(autojump_threshold=0)}
    return "asyncio", {"loop_factory": InstantLoop}


@pytest.fixture(autouse=True)
def virtual_clock():
    """Make whole nodes follow the event loop's time, in each module that imports this fixture.

    It uses a separate patch, so that a test's `monkeypatch.undo()` does not make the clocks jump.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(BoottimeClock, "now", staticmethod(LoopClock.now))
        yield
