"""A store is hashed page by page, so writes continue meanwhile and the caller can cancel."""

from pathlib import Path

import anyio
import pytest

from huffleraft.core.effects import Persist
from huffleraft.node.ports import Flush, Row
from huffleraft.node.store.inspection import inspect
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.strategies import FOUNDING, commands

pytestmark = pytest.mark.anyio


@pytest.mark.long
async def test_writes_continue_while_the_state_is_hashed(tmp_path: Path) -> None:
    store, _ = await open_sqlite(tmp_path, found=FOUNDING)
    await store.flush(Flush(1, {f"k{n:05}": Row(bytes(1000), 1, 1) for n in range(5_000)}, {}))
    hashes: list[bytes] = []

    async def digest() -> None:
        hashes.append(await store.digest())

    async def some_pages() -> None:
        for _ in range(5):  # each call alternates with the hashing of one of 80 pages
            await store.sessions()

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(digest)
        await some_pages()
        await store.write((Persist(1, entries=commands(2, 1)),))
        assert not hashes
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(digest)
        await some_pages()
        tasks.cancel_scope.cancel()
    assert len(hashes) == 1
    assert await store.digest() == hashes[0]
    await store.close()
    assert inspect(tmp_path).state_hash == hashes[0]
