"""A call that does not wait for a sync is recorded before it. Only the tested programs sleep."""
# ruff: noqa: T201  # the programs acknowledge their work

import asyncio
import mmap
import multiprocessing
import os
import select
import socket
import struct
import subprocess
import time
from functools import partial
from pathlib import Path
from threading import Event, Thread

import pytest

from jepsen_lite import Verdict
from jepsen_lite.crashes import holds, idleness, interceptor
from jepsen_lite.machine import threads
from jepsen_lite.machine.disks import seccomp
from jepsen_lite.outcome.gaps import GapCode, GapEffect, with_effect

pytestmark = pytest.mark.long


@pytest.fixture(params=["fuse", "ptrace"])
def crash_log(crash, request, monkeypatch):
    monkeypatch.setattr(holds, "HOLD_SECONDS_MAX", 50)
    return partial(crash, check=has_records, setup="printf ... > log", recorder=request.param)


@pytest.fixture
def began(monkeypatch):
    """A semaphore that the recorder releases whenever it begins to hold a sync."""
    began, hold = multiprocessing.get_context("fork").Semaphore(0), holds.Holds.hold
    monkeypatch.setattr(holds.Holds, "hold", lambda *given: (began.release(), hold(*given)))
    return began


def has_records(acknowledged):
    log = Path("log").read_text()
    return log.endswith(".") and all(record in log for record in acknowledged)


def narrowing(result):
    return [(gap.code, gap.subject) for gap in with_effect(result.gaps, GapEffect.NARROWS)]


def start(function):
    thread = Thread(target=function, daemon=True)
    thread.start()
    return thread


def serve(*, is_early, sync=os.fsync, delay=lambda: time.sleep(0.05)):
    """Store a record in one thread, and print it in another, a *delay* after the reply."""
    log, replied = os.open("log", os.O_RDWR), Event()
    client = start(lambda: (replied.wait(), delay(), print("a")))
    os.write(log, b"a")
    if is_early:
        replied.set()
    sync(log)
    replied.set()
    client.join()


def forever(step):
    while True:
        step()


EARLY_REPLIES = {
    "fdatasync": {"sync": os.fdatasync},
    "msync": {"sync": lambda log: in_a_child(lambda: mmap.mmap(log, 0).flush())},
    "O_DSYNC": {"sync": lambda _: os.write(os.open("log", os.O_WRONLY | os.O_DSYNC), b"a")},
    "syncfs": {"sync": lambda _: subprocess.run(["sync", "-f", "."], check=True)},
    "sleep": {"delay": lambda: time.sleep(0.6)},
    "futex": {"delay": lambda: Event().wait(0.3)},
    "poll": {"delay": lambda: select.poll().poll(300)},
    "epoll": {"delay": lambda: asyncio.run(asyncio.sleep(0.3))},
    "child": {"delay": lambda: subprocess.run(["sleep", "0.3"], check=True)},
}


def in_a_child(function):
    """Call *function* in a child, because it does not let other Python threads run."""
    if not os.fork():
        function()
        os._exit(0)
    os.wait()


@pytest.mark.full
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
@pytest.mark.parametrize("name", EARLY_REPLIES)
def test_an_early_reply_fails_with_the_advice_to_wait(crash_log, name):
    (failure,) = crash_log(lambda: serve(is_early=True, **EARLY_REPLIES[name])).failures
    assert "wait for the sync at call" in failure.advice


def wait_for_a_socket_to_time_out():
    ours, theirs = socket.socketpair()
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 1, 500_000))
    with ours, theirs, pytest.raises(BlockingIOError):
        ours.recv(1)


HIDDEN_DELAYS = {
    "alarm": lambda: subprocess.call(["timeout", "1.5", "sleep", "100"]),
    "long timeout": lambda: Event().wait(1.5),
    "socket": wait_for_a_socket_to_time_out,
}


@pytest.mark.full
@pytest.mark.parametrize("name", HIDDEN_DELAYS)
def test_an_early_reply_that_outlasts_the_hold_narrows_the_pass(crash_log, name):
    result = crash_log(lambda: serve(is_early=True, delay=HIDDEN_DELAYS[name]))
    assert narrowing(result) == [(GapCode.PARTLY_CHECKED, holds.EARLY_REPLIES)]


def test_a_pause_after_the_reply_is_not_a_gap(crash_log):
    def run():
        serve(is_early=False)
        Event().wait(0.5)
        print("a")

    assert holds.EARLY_REPLIES not in {gap.subject for gap in crash_log(run).gaps}


def test_an_early_reply_fails_on_an_older_kernel(crash_log, monkeypatch):
    monkeypatch.setattr(seccomp, "_WAIT_KILLABLE", 1 << 20)
    monkeypatch.setattr(threads, "_LISTS_CHILDREN", False)
    assert crash_log(lambda: serve(is_early=True)).verdict is Verdict.FALSE


def test_a_correct_server_with_a_ticker_passes(crash_log):
    def run():
        start(lambda: forever(lambda: time.sleep(0.01)))
        serve(is_early=False)

    assert crash_log(run, fail_on_gaps=True)


def test_a_stopped_process_is_idle(crash_log):
    run = "sleep 99 & kill -STOP $!; printf a 1<> log; sync log; echo a; kill -9 $!"
    assert crash_log(run, fail_on_gaps=True)


def commit_in_groups(began, *, is_correct):
    """Write a second record during the sync of the first."""
    log, written = os.open("log", os.O_WRONLY), ["a"]
    os.write(log, b"a")
    while began.acquire(block=False):  # An earlier run may have released it.
        pass
    writer = start(lambda: (began.acquire(), os.write(log, b"b"), written.append("b")))
    for _ in range(2):
        covered = list(written)
        os.fsync(log)
        print("\n".join(covered if is_correct else written))
        writer.join()


def test_a_sync_covers_only_the_writes_before_it(crash_log, began):
    assert crash_log(partial(commit_in_groups, began, is_correct=True), fail_on_gaps=True)
    assert crash_log(partial(commit_in_groups, began, is_correct=False)).verdict is Verdict.FALSE


@pytest.mark.parametrize("crash_log", ["fuse"], indirect=True)
def test_a_sync_does_not_cover_a_write_that_overtakes_it_on_the_way_to_fuse(
    crash_log, began, monkeypatch
):
    def after_the_second_write(file, thread, stand_in=interceptor._stand_in):
        began.release()
        while os.pread(file, 2, 0) != b"ab":
            os.sched_yield()
        stand_in(file, thread)

    monkeypatch.setattr(interceptor, "_stand_in", after_the_second_write)
    assert crash_log(partial(commit_in_groups, began, is_correct=True), fail_on_gaps=True)
    assert crash_log(partial(commit_in_groups, began, is_correct=False)).verdict is Verdict.FALSE


def test_a_sync_covers_the_stores_that_it_flushes(crash_log):
    def run():
        start(Event().wait)
        log = os.open("log", os.O_RDWR)
        os.write(log, b"a")
        with mmap.mmap(log, 0) as memory:
            memory[1:2] = b"b"
            os.fsync(log)
            print("b")

    assert crash_log(run).passed


@pytest.mark.parametrize("crash_log", ["fuse"], indirect=True)
def test_a_write_that_the_kernel_keeps_out_of_a_sync_is_a_gap(crash_log, began, monkeypatch):
    monkeypatch.setattr(seccomp, "_WAIT_KILLABLE", 1 << 20)
    result = crash_log(partial(commit_in_groups, began, is_correct=True))
    assert narrowing(result) == [(GapCode.PARTLY_CHECKED, holds.EARLY_REPLIES)]


@pytest.mark.parametrize("cap", ["HOLD_SECONDS_MAX", "TOTAL_SECONDS_MAX"])
def test_a_hold_that_is_cut_short_narrows_the_pass(crash_log, monkeypatch, cap):
    monkeypatch.setattr(holds, cap, 0.1)
    result = crash_log("while :; do :; done & printf a 1<> log; sync log; kill $!; echo a")
    assert result.passed
    assert narrowing(result) == [(GapCode.PARTLY_CHECKED, holds.EARLY_REPLIES)]


def test_hidden_threads_narrow_the_pass(crash_log, monkeypatch):
    monkeypatch.setattr(idleness, "wait_of", lambda _: threads.Wait(threads.Reason.HIDDEN))
    result = crash_log(lambda: serve(is_early=False))
    assert narrowing(result) == [(GapCode.MAY_NOT_LOOK, holds.EARLY_REPLIES)]


@pytest.mark.full
def test_holds_do_not_count_against_the_timeout(crash_log, monkeypatch):
    monkeypatch.setattr(idleness, "_GRACE_SECONDS", 3.5)
    monkeypatch.setattr(idleness, "_PATIENCE_SECONDS", 3.5)
    assert crash_log(lambda: serve(is_early=False), timeout=3, fail_on_gaps=True)


def test_a_program_that_fails_with_slow_syncs_passes_in_part(crash_log, began):
    def run():
        serve(is_early=False)
        assert not began.acquire(block=False), "the sync was slow"

    assert narrowing(crash_log(run)) == [(GapCode.PARTLY_CHECKED, holds.EARLY_REPLIES)]
