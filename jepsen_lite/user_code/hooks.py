"""Call a target's code, which may block, hang or raise, without endangering the run.

Blocking functions run in daemon threads, and coroutines run in a second event loop. A call that
never returns is abandoned, so it cannot stop the run from finishing or the process from exiting.
"""

from __future__ import annotations

import asyncio
import inspect
import sysconfig
import threading
import traceback
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import CancelledError, Future
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from itertools import dropwhile
from pathlib import Path
from queue import SimpleQueue
from typing import Any, Final

from jepsen_lite.errors import OutOfResources, TargetError
from jepsen_lite.masking import mask_passwords
from jepsen_lite.user_code.async_mistakes import LoopWatch, discarded_coroutines

HOOK_SECONDS: Final = 30.0

_PROGRAMMING_ERRORS: Final = (
    AttributeError,
    ImportError,
    NameError,
    NotImplementedError,
    SyntaxError,
    TypeError,
)
_LIBRARIES: Final = (
    *(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")),
    "<frozen",
)
_PACKAGE: Final = Path(__file__).parents[1]

_target_loop: ContextVar[asyncio.AbstractEventLoop | None] = ContextVar("loop", default=None)
_loop_watch: ContextVar[LoopWatch | None] = ContextVar("watch", default=None)


class Worker:
    """Calls functions for one client or one hook. Blocking calls all use the same thread."""

    def __init__(self) -> None:
        self._jobs: SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._serve, name="target", daemon=True)
        self._latest: Future[Any] | None = None

    @property
    def is_busy(self) -> bool:
        """Whether a blocking call has not returned yet."""
        return self._latest is not None and not self._latest.done()

    async def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Return the result of *function*, or raise its exception. Cancelling never waits."""
        start: Callable[[], Awaitable[Any]] = partial(function, *arguments)
        if not inspect.iscoroutinefunction(function):
            result = await asyncio.wrap_future(self.submit(lambda: _call(function, arguments)))
            if not inspect.isawaitable(result):
                return result
            start = lambda: result  # noqa: E731
        if (loop := _target_loop.get()) is None:
            return await start()
        running = asyncio.run_coroutine_threadsafe(_await(function, start), loop)
        return await asyncio.wrap_future(running)

    def submit(self, function: Callable[[], Any]) -> Future[Any]:
        """Call *function* in the thread, after all earlier calls have returned."""
        if self._thread.ident is None:
            try:
                self._thread.start()
            except RuntimeError as error:
                raise OutOfResources("jepsen-lite cannot start another thread") from error
        future: Future[Any] = Future()
        self._latest = future
        self._jobs.put((future, function))
        return future

    def stop(self) -> None:
        """Let the thread exit after the pending calls."""
        self._jobs.put(None)

    def _serve(self) -> None:
        while (job := self._jobs.get()) is not None:
            future, function = job
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(function())
                except BaseException as error:  # noqa: BLE001  # the caller gets it
                    future.set_exception(_as_exception(error))


def _call(function: Callable[..., Any], arguments: tuple[object, ...]) -> Any:
    with _reporting_missing_await(function):
        return function(*arguments)


async def _await(function: Callable[..., Any], start: Callable[[], Awaitable[Any]]) -> Any:
    """Await the call of *function* that *start* returns."""
    try:
        with _reporting_missing_await(function):
            result = await start()
    except (SystemExit, asyncio.CancelledError) as error:
        raise _as_exception(error) from error
    if inspect.iscoroutine(result):
        result.close()
        raise TargetError(
            f"{name_of(function)} returned the coroutine {name_of(result)} without awaiting it"
        )
    return result


@contextmanager
def _reporting_missing_await(function: Callable[..., Any]) -> Iterator[None]:
    with discarded_coroutines() as lines:
        yield
    if own := [line for line in lines if not _is_library(line.filename)]:
        where = "".join(traceback.format_list(own[:1])).rstrip()
        raise TargetError(f"{name_of(function)} created a coroutine without awaiting it:\n{where}")


def _as_exception(error: BaseException) -> Exception:
    """Replace the exceptions that would stop an event loop or that a future cannot hold."""
    if isinstance(error, Exception) and not isinstance(error, StopIteration | CancelledError):
        return error
    if isinstance(error, SystemExit):
        return mistake("the target tried to exit", error)
    return RuntimeError(describe(error))


class _TargetLoop(asyncio.SelectorEventLoop):
    """The event loop for a target's coroutines."""

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> Any:  # type: ignore[override]
        """Use a daemon thread by default, because Python waits for a thread pool when it exits."""
        if executor is not None:
            return super().run_in_executor(executor, func, *args)
        worker = Worker()
        future = worker.submit(lambda: func(*args))
        worker.stop()
        return asyncio.wrap_future(future, loop=self)

    def serve(self) -> None:
        """Run until `stop` is called. Then cancel all tasks and close."""
        self.set_exception_handler(lambda *_: None)  # abandoned calls may fail in any way
        self.run_forever()
        if tasks := asyncio.all_tasks(self):
            for task in tasks:
                task.cancel()
            self.run_until_complete(asyncio.wait(tasks, timeout=1))
        remaining = asyncio.all_tasks(self)
        self.close()
        if remaining:  # They ignore cancellation, and would run again if they were collected.
            threading.Event().wait()


@contextmanager
def separate_loop() -> Iterator[None]:
    """Run the target's coroutines in an event loop of their own during the `with` block."""
    loop = _TargetLoop()
    thread = threading.Thread(target=loop.serve, name="target loop", daemon=True)
    thread.start()
    token, watch_token = _target_loop.set(loop), _loop_watch.set(LoopWatch(loop, thread))
    try:
        yield
    finally:
        _target_loop.reset(token)
        _loop_watch.reset(watch_token)
        loop.call_soon_threadsafe(loop.stop)


def raise_if_loop_is_blocked() -> None:
    """Raise `TargetError` if the target's code blocks its event loop. Call this after a timeout."""
    watch = _loop_watch.get()
    stack = [] if watch is None else watch.blocked_at()
    if frames := list(dropwhile(lambda frame: _is_harness(frame.filename), stack)):
        where = "".join(traceback.format_list(frames)).rstrip()
        raise TargetError(
            "an async method blocks the event loop that all clients share; await the call that "
            f"blocks, or make the method a plain def:\n{where}"
        )


async def call_hook(
    hook: Callable[..., Any], *arguments: object, within: float = HOOK_SECONDS
) -> Any:
    """Call a *hook* that must succeed, such as `prepare`, and return its result.

    Raise `TargetError` if it raises or does not return *within* that many seconds.
    """
    limit = asyncio.timeout(within)
    try:
        async with limit:
            return await _call_once(hook, arguments)
    except TargetError:
        raise
    except Exception as error:
        if limit.expired():
            raise_if_loop_is_blocked()
            raise TargetError(f"{name_of(hook)} did not return within {within:g} s") from None
        raise mistake(f"{name_of(hook)} raised an exception", error) from error


async def try_hook(hook: Callable[..., Any], *arguments: object, within: float) -> Any:
    """Call a *hook* that talks to the nodes and may therefore fail, such as `leader`.

    Return its result. Raise `TargetError` for a programming error, `TimeoutError` after *within*
    seconds, and otherwise whatever the hook raises.
    """
    with reporting_mistakes(hook):
        async with asyncio.timeout(within):
            return await _call_once(hook, arguments)


async def _call_once(hook: Callable[..., Any], arguments: tuple[object, ...]) -> Any:
    worker = Worker()
    try:
        return await worker.call(hook, *arguments)
    finally:
        worker.stop()


@contextmanager
def reporting_mistakes(called: Callable[..., Any]) -> Iterator[None]:
    """Turn a programming error in the target's own code into a `TargetError`.

    Libraries sometimes raise the same types of exception when a connection breaks, so an exception
    from inside a library passes through.
    """
    try:
        yield
    except _PROGRAMMING_ERRORS as error:
        file = traceback.extract_tb(error.__traceback__)[-1].filename
        own = getattr(getattr(called, "__code__", None), "co_filename", None)
        if file != own and _is_library(file) and not _is_harness(file):
            raise
        raise mistake(f"{name_of(called)} raised an exception", error) from error


def mistake(what: str, error: BaseException) -> TargetError:
    """Return a `TargetError` that says *what* happened, with the target's part of the traceback."""
    whole = traceback.extract_tb(error.__traceback__)
    frames = list(dropwhile(lambda frame: _is_harness(frame.filename), whole))
    lines = [*traceback.format_list(frames), *traceback.format_exception_only(error)]
    heading = "Traceback (most recent call last):\n" if frames else ""
    return TargetError(f"{what}:\n{heading}{''.join(lines).rstrip()}")


def is_raised_by_target(error: BaseException) -> bool:
    """Return whether *error* was raised by the user's own code, not by jepsen_lite or a library."""
    file = traceback.extract_tb(error.__traceback__)[-1].filename
    return not (_is_library(file) or file.startswith("<") or Path(file).is_relative_to(_PACKAGE))


def describe(error: BaseException) -> str:
    """Return the type and the message of *error* in one short line."""
    text = mask_passwords(f"{type(error).__name__}: {error}")
    return " ".join(text.split()).removesuffix(":")[:200]


def name_of(function: object) -> str:
    """Return the name of *function* for a message, such as `Etcd.prepare()`."""
    return f"{getattr(function, '__qualname__', function)}()".rpartition("<locals>.")[2]


def _is_library(file: str) -> bool:
    return file.startswith(_LIBRARIES) or "-packages/" in file


def _is_harness(file: str) -> bool:
    """Return whether *file* is part of the code that calls a target."""
    path = Path(file)
    if path.is_relative_to(_PACKAGE):
        return not path.is_relative_to(_PACKAGE / "targets")
    standard = ("contextlib.py", "<frozen importlib", "/importlib/", "/concurrent/futures/")
    return any(part in file for part in standard)
