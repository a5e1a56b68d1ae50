"""The cost of handling an event does not grow with the backlog of pending work.

The tests measure peak memory, which would grow if the core copied the backlog. Unlike running time,
memory use is the same on every machine.
"""

from __future__ import annotations

import tracemalloc
from collections.abc import Callable

import pytest

from huffleraft.core import ClientRequested, Event, ReadRequested, Server, step
from huffleraft.core.invariants import check_step_fast
from tests.huffleraft.core.building import append, appended, durable, follower, leader, receive

MANY = 5000


def offered(server: Server, *refs: int) -> Server:
    """Return *server* after it has received one client command for each request id in *refs*."""
    for ref in refs:
        server, _ = step(server, ClientRequested(((ref, b"x"),)))
    return server


def in_office() -> Server:
    """Return a leader whose peers are up to date."""
    server, _ = receive(leader("1:1", term=1), appended("1:1", 2, term=2))
    return receive(server, appended("1:1", 2, term=2, source="n3"))[0]


def unanswered(count: int) -> Server:
    """Return a leader with *count* commands that are not yet committed."""
    commands = tuple((ref, b"x") for ref in range(count))
    return durable(step(in_office(), ClientRequested(commands))[0])


def unwritten(count: int) -> Server:
    """Return a leader with *count* disk writes that have not completed."""
    return offered(in_office(), *range(count))


def lagging(count: int) -> Server:
    """Return a leader with *count* committed commands that its peer n2 has not acknowledged."""
    server = unanswered(count)
    return receive(server, appended("2:2", server.log.last_index, term=2, source="n3"))[0]


def leader_reading(count: int) -> Server:
    """Return a leader with *count* reads queued for the next round of heartbeats."""
    server, _ = step(in_office(), ReadRequested((-1,)))
    return step(server, ReadRequested(tuple(range(count))))[0]


def follower_reading(count: int) -> Server:
    """Return a follower with *count* reads queued for its next ReadIndex request."""
    server, _ = receive(follower("1:1", term=2), append("1:1", term=2, commit=1))
    server, _ = step(server, ReadRequested((-1,)))
    return step(server, ReadRequested(tuple(range(count))))[0]


def least_memory(server: Server, event: Callable[[int], Event]) -> int:
    """Return the peak memory, in bytes, that *server* needs to handle one event.

    The result is the minimum over several events, because a list sometimes has to be reallocated.
    """
    peaks = []
    tracemalloc.start()
    for ref in range(MANY, MANY + 8):
        held, _ = tracemalloc.get_traced_memory()
        tracemalloc.reset_peak()
        happened = event(ref)
        new, effects = step(server, happened)
        check_step_fast(server, happened, new, effects)
        peaks.append(tracemalloc.get_traced_memory()[1] - held)
        server = new
    tracemalloc.stop()
    return min(peaks)


@pytest.mark.long
@pytest.mark.parametrize("waiting", [unanswered, unwritten, lagging])
def test_the_memory_used_by_a_command_does_not_grow_with_the_backlog(
    waiting: Callable[[int], Server],
) -> None:
    few, many = (
        least_memory(waiting(count), lambda ref: ClientRequested(((ref, b"x"),)))
        for count in (10, MANY)
    )

    assert many < 2 * few


@pytest.mark.parametrize("waiting", [leader_reading, follower_reading])
def test_the_memory_used_by_a_read_does_not_grow_with_the_backlog(
    waiting: Callable[[int], Server],
) -> None:
    few, many = (
        least_memory(waiting(count), lambda ref: ReadRequested((ref,))) for count in (10, MANY)
    )

    assert many < 2 * few
