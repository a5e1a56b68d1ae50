"""Python 3.11 can deadlock if it collects garbage inside `sys._current_frames()`."""

import gc
import sys
import threading
from pathlib import Path

import pytest

from huffleraft.system.thread_frames import current_frames
from jepsen_lite.user_code.async_mistakes import _frame_of

ROOT = Path(__file__).parents[2]

CALLERS = {
    "huffleraft/system/thread_frames.py": current_frames,
    "jepsen_lite/user_code/async_mistakes.py": lambda: _frame_of(threading.current_thread()),
}


@pytest.mark.parametrize("caller", CALLERS)
@pytest.mark.parametrize("was_enabled", [True, False])
def test_the_collector_is_off_only_while_the_frames_are_read(caller, was_enabled, monkeypatch):
    seen, frames = [], current_frames()
    monkeypatch.setattr(sys, "_current_frames", lambda: seen.append(gc.isenabled()) or frames)
    (gc.enable if was_enabled else gc.disable)()
    try:
        assert CALLERS[caller]()
        seen.append(gc.isenabled())
    finally:
        gc.enable()

    assert seen == [False, was_enabled]


def test_no_other_source_file_reads_the_frames():
    callers = {
        path.relative_to(ROOT).as_posix()
        for package in ("huffleraft", "jepsen_lite", "benchmarks")
        for path in (ROOT / package).rglob("*.py")
        if b"._current_frames" in path.read_bytes()
    }

    assert callers == set(CALLERS)
