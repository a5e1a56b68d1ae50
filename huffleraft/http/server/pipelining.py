"""Requests that a client sends ahead of their answers, and that share one round of the cluster.

RFC 9112 (9.3.2) lets a server work on several at once where they change nothing.  Writes are begun
in their order, and each is in the log's queue before it first waits: so they take effect as if each
had waited for the one before it.  A read behind a write, or a write behind a read, does wait.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from itertools import takewhile
from typing import Any, Final, TypeVar

import anyio

from huffleraft.asyncio_loop import running_loop
from huffleraft.http.limits import KV_PATH
from huffleraft.http.messages import Request, Response
from huffleraft.http.server.memory_budget import SMALL, ResponseMemory

T = TypeVar("T")

_WRITES: Final = ("PUT", "DELETE")

_READ_BYTES_MAX: Final = 1 << 20
"""Of values that are answered together."""


def go_together(first: Request, later: Request) -> bool:
    """Whether both read a key alike, or both write one; and take no memory worth a name."""
    if first.method == later.method == "GET":  # a less recent read would overtake the other
        are_alike = b"consistency=" not in first.query + later.query
    else:
        are_alike = first.method in _WRITES and later.method in _WRITES
    return (
        are_alike
        and first.path.startswith(KV_PATH)
        and later.path.startswith(KV_PATH)
        and len(later.body or b"") <= SMALL
    )


async def responses_to(
    requests: list[Request],
    respond: Callable[[Request], Coroutine[Any, Any, Response]],
    memory: ResponseMemory,
) -> list[Response]:
    """The answers to *requests*, which `go_together`; to reads as far as there is *memory*."""
    if requests[0].method in _WRITES:
        return await _begun_in_order(respond, requests)
    size = 0

    async def read(request: Request) -> Response | None:
        nonlocal size
        response = await respond(request)
        size += len(response.body)
        if size <= SMALL or (size <= _READ_BYTES_MAX and memory.acquire_nowait(len(response.body))):
            return response
        return None

    try:
        return list(filter(None, takewhile(bool, await _begun_in_order(read, requests))))
    finally:
        size = _READ_BYTES_MAX + 1  # a read that ends later takes no memory


async def _begun_in_order(
    answer: Callable[[Request], Coroutine[Any, Any, T]], requests: list[Request]
) -> list[T]:
    """What *answer* says to each of *requests*, all of which are under way at once."""
    if (loop := running_loop()) is not None:  # its own tasks cost a fraction of a task group's
        tasks = [loop.create_task(answer(request)) for request in requests]
        try:
            return [await task for task in tasks]
        finally:
            for task in tasks:
                task.cancel()
    answers: dict[int, T] = {}
    waiting = enumerate(requests)

    async def answer_next() -> None:
        place, request = next(waiting)  # whichever task is the first to run
        answers[place] = await answer(request)

    async with anyio.create_task_group() as group:
        for _ in requests:
            group.start_soon(answer_next, name="pipelined request")
    return [answers[place] for place in range(len(requests))]
