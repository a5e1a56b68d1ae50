"""Tests of the thread that runs all database jobs, one at a time and in order.

A prefix in a test's name cites the rule that it checks: `test_o2_` is obligation O2 of a program
that embeds the Raft core. docs/generated/rules.md states each rule.
"""

from __future__ import annotations

import threading

import anyio
import pytest

from huffleraft.errors import StorageFailed
from huffleraft.node.store.writer import Writer, _Job

pytestmark = pytest.mark.anyio


async def test_o2_each_database_job_runs_exactly_once_on_the_writer_thread() -> None:
    writer = Writer("writer")
    done: list[tuple[int, str]] = []

    async def submit(number: int) -> None:
        await writer.run(lambda: done.append((number, threading.current_thread().name)))

    async with anyio.create_task_group() as group:
        for number in range(100):
            group.start_soon(submit, number)
    await writer.stop()
    numbers = [number for number, _ in done]
    assert sorted(numbers) == list(range(100))
    assert {name for _, name in done} == {"writer"}


async def test_the_result_or_exception_of_a_job_reaches_its_caller() -> None:
    writer = Writer("writer")
    assert await writer.run(lambda: "result") == "result"
    with pytest.raises(ZeroDivisionError):
        await writer.run(lambda: 1 // 0)
    assert await writer.run(lambda: "and goes on") == "and goes on"
    await writer.stop()


async def test_a_submitted_job_runs_before_jobs_that_are_added_later() -> None:
    writer = Writer("writer")
    done: list[str] = []

    def first() -> None:
        writer.submit(lambda: done.append("later"))
        done.append("first")

    await writer.run(first)
    await writer.run(lambda: done.append("second"))
    await writer.stop()
    assert done == ["first", "later", "second"]


async def test_a_job_whose_caller_was_cancelled_still_runs() -> None:
    writer = Writer("writer")
    begun, resume = threading.Event(), threading.Event()
    done: list[str] = []

    def slow() -> None:
        begun.set()
        assert resume.wait(10)
        done.append("slow")

    async with anyio.create_task_group() as group:
        group.start_soon(writer.run, slow)
        await anyio.to_thread.run_sync(begun.wait)
        group.cancel_scope.cancel()
    resume.set()
    await writer.run(lambda: done.append("next"))
    await writer.stop()
    assert done == ["slow", "next"]


async def test_the_thread_exits_when_the_writer_stops() -> None:
    writer = Writer("a writer that ends")
    await writer.stop()
    writer._thread.join(10)
    assert not writer._thread.is_alive()


async def test_a_caller_that_waits_for_a_thread_that_dies_gets_an_error() -> None:
    writer = Writer("a writer that dies")
    begun, resume = threading.Event(), threading.Event()

    def slow() -> None:
        begun.set()
        assert resume.wait(10)

    async def waits() -> None:
        with pytest.raises(StorageFailed, match="the writer thread has exited"):
            await writer.run(lambda: "never")

    async with anyio.create_task_group() as group:
        group.start_soon(writer.run, slow)
        await anyio.to_thread.run_sync(begun.wait)
        writer._jobs.put(None)  # the thread exits here, so later jobs never run
        group.start_soon(waits)
        await anyio.wait_all_tasks_blocked()
        resume.set()
    writer._thread.join(10)
    with anyio.fail_after(10):
        await waits()


async def test_a_thread_that_cannot_notify_a_caller_dies_and_fails_the_other_callers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ended: list[object] = []
    monkeypatch.setattr(threading, "excepthook", ended.append)
    writer = Writer("a writer without memory")

    def no_memory() -> None:
        raise MemoryError

    writer._jobs.put(_Job(lambda: None, no_memory))
    with anyio.fail_after(10), pytest.raises(StorageFailed):
        await writer.run(lambda: "never")
    writer._thread.join(10)
    assert len(ended) == 1
