"""The portal that passes the calls of blocking code to a node's event loop."""

import asyncio
import signal
import threading
from concurrent.futures import CancelledError, Future
from contextvars import ContextVar

import anyio
import pytest

from huffleraft.errors import Stopping
from huffleraft.raftstore.closing import Portal
from huffleraft.raftstore.loop_thread import LoopThread

TIMEOUT = 30


@pytest.fixture
def portal():
    thread = LoopThread(lambda owner: owner.serve("node"))
    yield thread.start()[1]
    thread.stop(SystemExit())


def submit(portal, function):
    """Call from another thread, and block the running loop until the call is in its queue."""
    loop, queued, outcome = asyncio.get_running_loop(), threading.Event(), Future()
    call_soon = loop.call_soon_threadsafe

    def call():
        try:
            outcome.set_result(portal.call(function))
        except Exception as error:  # noqa: BLE001
            outcome.set_result(error)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loop, "call_soon_threadsafe", lambda *args: (call_soon(*args), queued.set()))
        threading.Thread(target=call, daemon=True).start()
        assert queued.wait(TIMEOUT)
    return outcome


def test_a_call_runs_in_a_copy_of_its_callers_context(portal):
    name = ContextVar("name")
    name.set("caller")
    portal.call(name.set, "loop")
    assert portal.call(name.get) == name.get() == "caller"


def test_a_caller_may_run_on_trio(portal):
    async def main():
        return portal.call(anyio.get_cancelled_exc_class)

    assert anyio.run(main, backend="trio") is asyncio.CancelledError


def test_a_call_from_the_loops_own_thread_is_refused(portal):
    with pytest.raises(RuntimeError, match="event loop thread"):
        portal.call(portal.call, int)


def test_ctrl_c_cancels_the_call_that_it_interrupts(portal):
    interrupted, cancelled = threading.Event(), threading.Event()

    def interrupt_once(*_):
        if not interrupted.is_set():
            interrupted.set()
            raise KeyboardInterrupt

    async def wait_forever():
        try:
            while not interrupted.is_set():  # a signal just before a wait does not interrupt it
                signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
                interrupted.wait(0.05)
            await anyio.sleep_forever()
        finally:
            cancelled.set()

    earlier = signal.signal(signal.SIGINT, interrupt_once)
    try:
        with pytest.raises(KeyboardInterrupt):
            portal.call(wait_forever)
        assert cancelled.wait(TIMEOUT)
        assert portal.call(int, "7") == 7
    finally:
        signal.signal(signal.SIGINT, earlier)


def test_closing_refuses_a_queued_call_and_never_runs_it():
    ran = threading.Event()

    async def main():
        outcome = submit(portal := Portal(), ran.set)
        await portal.close(cancel=False)
        await asyncio.sleep(0)
        await asyncio.sleep(0)
        return outcome

    assert isinstance(asyncio.run(main()).result(TIMEOUT), Stopping)
    assert not ran.is_set()


@pytest.mark.parametrize(
    "cancel, shield, expected",
    [(False, False, str), (True, False, CancelledError), (True, True, str)],
)
def test_closing_waits_for_a_running_call_or_cancels_it(cancel, shield, expected):
    started = asyncio.Event()

    async def work():
        with anyio.CancelScope(shield=shield):
            started.set()
            for _ in range(20):
                await asyncio.sleep(0)
        return "done"

    async def main():
        outcome = submit(portal := Portal(), work)
        await started.wait()
        await portal.close(cancel=cancel)
        return outcome

    assert type(asyncio.run(main()).result(TIMEOUT)) is expected


def test_a_caller_is_woken_if_its_task_is_cancelled_before_it_runs():
    async def main():
        outcome = submit(portal := Portal(), int)
        await asyncio.sleep(0)
        (task,) = asyncio.all_tasks() - {asyncio.current_task()}
        task.cancel()
        await portal.close(cancel=False)
        return outcome

    assert isinstance(asyncio.run(main()).result(TIMEOUT), CancelledError)


def test_a_call_is_refused_if_the_loop_closes_just_before_it_is_queued(monkeypatch):
    thread = LoopThread(lambda owner: owner.serve("node"))
    _, portal = thread.start()
    monkeypatch.setattr("huffleraft.raftstore.closing.copy_context", lambda: thread.stop(None))
    with pytest.raises(Stopping):
        portal.call(int)
