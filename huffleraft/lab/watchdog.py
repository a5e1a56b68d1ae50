"""Find the running lines of the learner's code, and interrupt a call that never returns.

On Windows, or outside the main thread, a blocked call cannot be interrupted. The labs then print
its line, and wait.
"""

from __future__ import annotations

import ctypes
import signal
import sys
import sysconfig
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path
from traceback import walk_stack
from types import FrameType
from typing import Any, Final, TypeAlias, TypeVar

from huffleraft.system.thread_frames import current_frames

Place: TypeAlias = tuple[str, int]
"""A file and a line in it."""

T = TypeVar("T")

POLL_SECONDS: Final = 0.05
CALL_SECONDS: Final = 2.0
"""A call in Python is interrupted if it is still running after this long."""

HASTY_SECONDS: Final = 0.2
"""The same in any language, while a run that is known to hang is being shrunk."""

LINES_MAX: Final = 40_000
"""How many lines a call may run in `counting_lines`."""

_DEBUGGERS: Final = ("bdb", "pdb", "pydevd", "_pydevd")
_HARNESS: Final = frozenset(
    str(Path(__file__).parent / f"{name}.py")
    for name in ("files", "host", "interface", "prints", "search", "watchdog", "world")
)
_WORLD: Final = str(Path(__file__).with_name("world.py"))
_LIBRARY: Final = sysconfig.get_path("stdlib")


class Endless(BaseException):
    """Interrupts a call. It is no `Exception`, so that the learner's code does not catch it."""


def is_learners(filename: str) -> bool:
    """Return whether *filename*, which is called from the harness, holds the learner's code."""
    is_library = filename.startswith(_LIBRARY) and "site-packages" not in filename
    return filename not in _HARNESS and not is_library and not filename.startswith("<")


def places_in(frames: Iterable[tuple[FrameType, int]]) -> tuple[Place, ...]:
    """Return the learner's lines among *frames*."""
    places = ((frame.f_code.co_filename, line) for frame, line in frames)
    return tuple(place for place in places if is_learners(place[0]))


def running_places(frame: FrameType) -> tuple[Place, ...]:
    """Return the learner's lines between the world's call and *frame*, with the innermost last."""
    frames = takewhile(lambda one: one[0].f_code.co_filename != _WORLD, walk_stack(frame))
    return places_in(frames)[::-1]


@contextmanager
def polling(
    current_call: Callable[[], T | None], check: Callable[[T, float], None]
) -> Iterator[None]:
    """Keep calling *check* in a thread, with the current call and the seconds that it has taken.

    The time is counted in polls, so that a suspended process does not appear to hang.
    """
    done = threading.Event()

    def poll() -> None:
        last, polls = None, 0
        while not done.wait(POLL_SECONDS):
            call = current_call()
            last, polls = call, polls + 1 if call is last else 0
            if call is not None:
                check(call, polls * POLL_SECONDS)

    watcher = threading.Thread(target=poll, name="lab watchdog", daemon=True)
    watcher.start()
    try:
        yield
    finally:
        done.set()
        watcher.join()


@contextmanager
def watching(
    current_call: Callable[[], object | None], is_hasty: Callable[[], bool] = bool
) -> Iterator[None]:
    """Raise `Endless` in this thread if *current_call* returns the same object for too long."""
    thread, hook = threading.get_ident(), sys.unraisablehook
    overdue: object = None
    since, tries = 0.0, 0

    def on_unraisable(unraisable: sys.UnraisableHookArgs) -> None:
        # Any finalizer can happen to run when an endless loop or recursion is stopped.
        if not issubclass(unraisable.exc_type, Endless | RecursionError):
            hook(unraisable)

    def check(call: object, seconds: float) -> None:
        nonlocal overdue, since, tries
        if not seconds:
            since, tries = 0.0, 0
        elif _is_in_debugger(thread):
            since = seconds
        elif seconds - since >= (HASTY_SECONDS if is_hasty() else CALL_SECONDS):
            overdue, since, tries = call, seconds, tries + 1
            if tries == 3:
                _report_blocked(thread)
            interrupt()

    try:
        sys.unraisablehook = on_unraisable
        with (
            _interrupter(lambda: overdue is not None and current_call() is overdue) as interrupt,
            polling(current_call, check),
        ):
            yield
    finally:
        sys.unraisablehook = hook


@contextmanager
def _interrupter(is_overdue: Callable[[], bool]) -> Iterator[Callable[[], object]]:
    """Yield a function with which another thread raises `Endless` in this one."""
    thread = threading.get_ident()

    def on_signal(*_: object) -> None:
        if is_overdue():
            raise Endless

    if sys.platform != "win32" and thread == threading.main_thread().ident:
        previous = signal.signal(signal.SIGURG, on_signal)  # Only a signal ends a blocked call.
        try:
            yield lambda: signal.pthread_kill(thread, signal.SIGURG)
        finally:
            signal.signal(signal.SIGURG, previous or signal.SIG_DFL)
    else:
        interrupt = ctypes.pythonapi.PyThreadState_SetAsyncExc
        yield lambda: interrupt(ctypes.c_ulong(thread), ctypes.py_object(Endless))


def _report_blocked(thread: int) -> None:
    for path, line in running_places(current_frames()[thread])[-1:]:
        message = f"Your code hangs at {path}:{line}, and cannot be interrupted. End this process."
        print(message, file=sys.__stderr__, flush=True)


def _is_in_debugger(thread: int) -> bool:
    frames = walk_stack(current_frames()[thread])
    return any(frame.f_globals.get("__name__", "").startswith(_DEBUGGERS) for frame, _ in frames)


@contextmanager
def counting_lines() -> Iterator[None]:
    """Raise `Endless` at the first line of a loop once the block has run `LINES_MAX` lines.

    Unlike `watching`, this is slow, but it stops at the same line every time.
    """
    count = 0
    looping: dict[FrameType, int] = {}

    def trace(frame: FrameType, event: str, _: object) -> Any:
        nonlocal count
        if not is_learners(frame.f_code.co_filename):
            return None
        count += 1
        if event == "return":
            looping.pop(frame, None)
        elif event == "line" and count > LINES_MAX // 2:
            first = looping[frame] = min(frame.f_lineno, looping.get(frame, frame.f_lineno))
            # The outermost function that is still running lines is the one with the loop.
            is_outermost = not any(one in looping for one, _ in walk_stack(frame.f_back))
            if count > (LINES_MAX if is_outermost and first == frame.f_lineno else 2 * LINES_MAX):
                raise Endless
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(previous)
