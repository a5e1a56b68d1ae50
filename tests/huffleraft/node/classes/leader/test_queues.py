"""A call reads a table only as far as it looks."""

from itertools import islice

import msgspec
import pytest

from huffleraft import Table, command, query
from huffleraft.node.classes import table_rows
from tests.huffleraft.node.classes.replica import Replica

pytestmark = pytest.mark.anyio


class Queue:
    jobs: Table[int]

    @command
    def fill(self, count: int) -> None:
        self.jobs.update({f"{number:04}": number for number in range(count)})

    @command
    def take(self, count: int) -> list[int]:
        return [self.jobs.popitem()[1] for _ in range(count) if self.jobs]

    @query
    def first(self) -> list[int]:
        return [*islice(self.jobs.values(), 1), *(it for _, it in islice(self.jobs.items(), 1))]

    @query
    def size(self) -> int:
        return len(self.jobs)


async def filled(monkeypatch, count):
    """Return a replica with flushed jobs, and the list that gets the first key of each scan."""
    replica, scans = await Replica.open(Queue, on_leader=True), []
    await replica.call("fill", count)
    await replica.restart()
    scan = type(replica.rows).scan_now

    def counted(rows, prefix, first, *arguments, **limits):
        page = scan(rows, prefix, first, *arguments, **limits)
        scans.append((first, len(page.rows)))
        return page

    monkeypatch.setattr(type(replica.rows), "scan_now", counted)
    return replica, scans


async def test_taking_a_row_reads_one_small_page_that_begins_after_the_rows_taken(monkeypatch):
    replica, scans = await filled(monkeypatch, 600)
    await replica.call("take", 300)
    await replica.call("take", 1)
    scans.clear()

    assert msgspec.msgpack.decode((await replica.call("take", 1)).value) == [301]
    assert scans == [("table/jobs/0300", 16)]


async def test_only_a_call_that_reads_past_the_limit_fails(monkeypatch):
    monkeypatch.setattr(table_rows, "ROWS_MAX", 20)
    replica, _ = await filled(monkeypatch, 100)

    assert msgspec.msgpack.decode((await replica.call("first")).value) == [0, 0]
    for failed in (await replica.call("size"), await replica.call("take", 21)):
        assert (failed.error, failed.message[:33]) == (
            "ValueError",
            "one call cannot list more than 20",
        )
    assert msgspec.msgpack.decode((await replica.call("take", 20)).value) == list(range(20))
