"""A signal aborts `run_target`, whenever it arrives and whichever thread receives it."""

import asyncio
import signal
import sys
import threading

import pytest

from jepsen_lite import run_target
from jepsen_lite.run.planned import PlannedRun
from tests.jepsen_lite.run.toy.targets import Toy

PATIENCE = 20


class Interrupted(BaseException):
    pass


def interrupt(*_):
    raise Interrupted


def main_thread_waits_for_a_future():
    frame = sys._current_frames()[threading.main_thread().ident]
    files = []
    while frame.f_code.co_filename == threading.__file__:
        frame = frame.f_back
        files.append(frame.f_code.co_filename)
    return bool(files) and "concurrent" in files[-1]


def test_a_signal_that_another_thread_receives_aborts_the_run(monkeypatch, tmp_path):
    events = []

    async def perform(*_):
        while not main_thread_waits_for_a_future():  # noqa: ASYNC110
            await asyncio.sleep(0)
        signal.pthread_kill(threading.get_ident(), signal.SIGUSR1)
        try:
            await asyncio.wait([asyncio.Future()], timeout=PATIENCE)
        except asyncio.CancelledError:
            events.append("aborted")
            raise

    monkeypatch.setattr(PlannedRun, "perform", perform)
    previous = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with pytest.raises(Interrupted):
            run_target(Toy, runs=tmp_path)
    finally:
        signal.signal(signal.SIGUSR1, previous)

    assert events == ["aborted"]


def test_a_run_does_not_begin_after_its_caller_was_interrupted(monkeypatch, tmp_path):
    events, threads = [], []

    async def perform(*_):
        events.append("began")

    monkeypatch.setattr(PlannedRun, "perform", perform)
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", lambda thread: interrupt(threads.append(thread)))
        with pytest.raises(Interrupted):
            run_target(Toy, runs=tmp_path)
    (thread,) = threads
    thread.start()
    thread.join()

    assert not events
