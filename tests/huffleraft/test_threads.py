"""Blocking calls get threads, and take turns in the reserved one if no other can start."""

import threading

import pytest

from huffleraft.system.threads import OutOfThreadsError, Workers
from tests.support.processes import TIMEOUT
from tests.support.shortages import forbid_threads


def test_a_call_that_hangs_delays_no_other_and_idle_threads_exit():
    workers, responds = Workers(), threading.Event()
    hung = workers.submit(responds.wait)
    thread = workers.submit(threading.current_thread).result(TIMEOUT)
    thread.join(TIMEOUT)
    assert not thread.is_alive()
    assert not hung.done()
    responds.set()
    assert isinstance(workers.submit(lambda: 1 / 0).exception(TIMEOUT), ZeroDivisionError)


def test_calls_take_turns_in_the_reserve_until_its_last_holder_releases_it(monkeypatch, caplog):
    workers, responds = Workers(), threading.Event()
    workers.reserve()
    forbid_threads(monkeypatch)
    workers.reserve()
    workers.release()
    workers.submit(responds.wait)
    queued = [workers.submit(threading.current_thread) for _ in range(3)]
    responds.set()
    (thread,) = {one.result(TIMEOUT) for one in queued}
    assert caplog.text.count("cannot start another thread") == 1
    workers.release()
    thread.join(TIMEOUT)
    with pytest.raises(OutOfThreadsError):
        workers.submit(int)
