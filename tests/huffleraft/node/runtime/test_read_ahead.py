"""A copy is read as fast as the log grows, if the log grows during every read."""

from random import Random
from types import SimpleNamespace

import pytest

from huffleraft.core import Limits
from huffleraft.core.log import ORIGIN, Entry, Log
from huffleraft.node.runtime.snapshots.read_ahead import ReadAhead

pytestmark = pytest.mark.anyio

DATA = Random(1).randbytes(10_000)


def reader_under_writes(written: int) -> tuple[ReadAhead, list[int]]:
    server = SimpleNamespace(log=Log(ORIGIN, ()), limits=Limits(bytes_in_flight=2_000))
    sizes = []

    async def read(offset, size):
        server.log = server.log.append((Entry(1, server.log.last_index + 1, bytes(written)),))
        sizes.append(size)
        return "copy", DATA[offset : offset + size]

    return ReadAhead(lambda: server, read), sizes


@pytest.mark.parametrize("written, largest", [(0, 100), (1_000, 1_000), (9_000, 2_000)])
async def test_each_read_is_as_large_as_the_writes_within_a_limit(written, largest):
    reader, sizes = reader_under_writes(written)
    pieces = [await reader.read(offset, 100) for offset in range(0, len(DATA), 100)]
    assert b"".join(data for _, data in pieces) == DATA
    assert sizes[0] == 100
    assert set(sizes[1:]) == {largest}
    assert len(sizes) <= 1 + len(DATA) // largest
    assert reader._piece is None


async def test_any_part_can_be_read_in_any_order():
    (reader, _), rng, offset = reader_under_writes(1_000), Random(2), 0
    for _ in range(300):
        offset, size = max(0, offset + rng.randrange(-200, 300)), rng.randrange(1, 400)
        assert await reader.read(offset, size) == ("copy", DATA[offset : offset + size])
