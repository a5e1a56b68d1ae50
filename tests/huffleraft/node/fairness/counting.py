"""Real nodes on loopback, in an event loop that the test turns, and that counts their work.

Work is counted in keys. The loop's clock follows that count, and the loop waits for each job of a
store's thread. So neither a test nor a node's timeouts depend on the speed of the machine.
"""

from __future__ import annotations

import asyncio
import selectors
import time
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, closing, contextmanager
from types import SimpleNamespace

import anyio
import pytest

from huffleraft.node.classes.leader import costs, machine, runner
from huffleraft.node.http.limits import raise_limit
from huffleraft.node.http.server import deadline, listener, memory_budget, share
from huffleraft.node.kv.changes import KeyValue
from huffleraft.node.kv.history import History
from huffleraft.node.kv.watching import Watch
from huffleraft.node.runtime import applier
from huffleraft.node.runtime.clock import BoottimeClock
from huffleraft.node.store.flushed_rows import FlushedRows
from huffleraft.node.store.snapshots import store
from huffleraft.node.store.writer import Writer
from huffleraft.system.socket_stream import AsyncioStream

KEYS_PER_SECOND = 250_000
"""The rate of the nodes' clock. The costs below are also about those of a slow processor."""

BYTES_PER_KEY = 1_024
KEYS_PER_MESSAGE = 15
KEYS_PER_COPIED_PAGE = 1_000
KEYS_PER_TURN, KEYS_PER_IDLE_TURN = 25, 250

PATIENCE = 60
"""The timeout of requests that must succeed, and of `run_until`, on the nodes' clock."""


class CountingLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.work = 0.0
        self.longest_turn = 0.0
        self.listeners: list[listener.Listener] = []
        self.between_turns: list[Callable[[], None]] = []
        selector = selectors.DefaultSelector()
        select = selector.select

        def poll(timeout):
            events = select(0)
            self.is_idle = not events and len(self._ready) <= 1  # that one is `stop`
            self.work += KEYS_PER_IDLE_TURN if self.is_idle else KEYS_PER_TURN
            return events

        selector.select = poll
        super().__init__(selector)

    def time(self) -> float:
        return self.work / KEYS_PER_SECOND

    def run_until(self, condition: Callable[[], object]) -> None:
        until = self.time() + PATIENCE
        while not condition():
            assert self.time() < until, "the node makes no progress"
            before = self.work
            self.call_soon(self.stop)
            self.run_forever()
            self.longest_turn = max(self.longest_turn, self.work - before)
            for callback in self.between_turns:
                callback()

    def run_until_idle(self) -> None:
        for _ in range(3):
            self.is_idle = False
            self.run_until(lambda: self.is_idle)

    def run_until_clients_are_gone(self) -> None:
        """A connection that waits for memory outlives its client, although the node is idle."""
        self.run_until(lambda: not any(one.clients for one in self.listeners))
        self.run_until_idle()

    def result_of(self, coroutine):
        task = self.create_task(coroutine)
        self.run_until(task.done)
        return task.result()

    @contextmanager
    def calling(self, callback: Callable[[], None]) -> Iterator[None]:
        """Call *callback* after each turn."""
        self.between_turns.append(callback)
        try:
            yield
        finally:
            self.between_turns.remove(callback)

    @contextmanager
    def running(self, opening) -> Iterator:
        """Run the node that *opening* opens."""
        opened, stop = self.create_future(), asyncio.Event()

        async def run() -> None:
            async with AsyncExitStack() as stack:
                opened.set_result(await stack.enter_async_context(opening))
                await stop.wait()

        task = self.create_task(run())
        self.run_until(lambda: opened.done() or task.done())
        try:
            yield opened.result() if opened.done() else task.result()
        finally:
            stop.set()
            self.run_until(task.done)
            task.result()


@contextmanager
def counting_loop() -> Iterator[CountingLoop]:
    raise_limit()
    with closing(CountingLoop()) as loop, pytest.MonkeyPatch.context() as patch:
        _replace_time(loop, patch)

        def count(owner: type, name: str, keys: Callable[..., float]) -> None:
            original = getattr(owner, name)

            def counted(*arguments, **named):
                result = original(*arguments, **named)
                loop.work += keys(result, *arguments)
                return result

            patch.setattr(owner, name, counted)

        def message(size: int) -> float:
            return KEYS_PER_MESSAGE + size / BYTES_PER_KEY

        count(listener.Listener, "__init__", lambda _, one, *__: loop.listeners.append(one) or 0)
        count(AsyncioStream, "send", lambda _, __, data: message(len(data)))
        count(AsyncioStream, "buffer_updated", lambda _, __, size: message(size))
        count(KeyValue, "of", lambda *_: 1)
        count(Watch, "_read", lambda changes, *_: _deletions_in(changes or ()))
        count(History, "add", lambda _, __, ___, rows: KEYS_PER_MESSAGE + _keys_in(rows))
        count(FlushedRows, "scan", lambda found, *_: _keys_in(found.rows))
        count(FlushedRows, "fetch", lambda found, *_: _keys_in(found.items()))
        count(store.FileSnapshotStore, "_advance", lambda *_: KEYS_PER_COPIED_PAGE)
        yield loop


def _deletions_in(changes) -> int:
    return sum([one.value is None for change in changes for one in change.keys])


def _keys_in(rows) -> float:
    return len(rows) + sum([len(row[0]) for _, row in rows if row]) / BYTES_PER_KEY


def _replace_time(loop: CountingLoop, patch: pytest.MonkeyPatch) -> None:
    async def run_job(writer: Writer, work, _):
        try:
            return writer.run_blocking(work, seconds=600)
        finally:
            await anyio.lowlevel.checkpoint()

    patch.setattr(Writer, "_run_on_asyncio", run_job)
    patch.setattr(store, "_JOB_SECONDS", 0)
    patch.setattr(BoottimeClock, "now", staticmethod(loop.time))
    patch.setattr(applier, "perf_counter", loop.time)
    clocks = dict.fromkeys(["monotonic", "perf_counter", "thread_time"], loop.time)
    for module in (deadline, listener, memory_budget, share, costs, machine, runner):
        patch.setattr(module, "time", SimpleNamespace(time=time.time, **clocks))
