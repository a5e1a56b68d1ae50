"""Keeps on the disk the longest promise not to vote that a leader may still rely on. O5"""

from __future__ import annotations

import logging
from contextlib import suppress

import anyio

from huffleraft.errors import StorageCorrupt, StorageFailed, StorageFull
from huffleraft.node.ports import Recovered
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.store.memory import MemoryStore
from huffleraft.node.store.sqlite import SqliteStore

_log = logging.getLogger("huffleraft.node")


async def raise_promise(
    store: SqliteStore | MemoryStore, recovered: Recovered, promise: float
) -> None:
    """Store *promise* if it is longer than the stored one. No peer may see it before that."""
    if promise > recovered.promise:
        await store.write_promise(promise)


async def lower_promise(opened: OpenedNode) -> None:
    """Wait out the promises of earlier starts, log a long wait, and store the shorter promise."""
    node = opened.node
    left = node.promised_until - node.now()
    is_only_voter = node.server.configuration.electors == (node.server.id,)
    if left > opened.settings.election_max and not is_only_voter:
        _log.warning(
            "%s takes no part in elections for %.1f s, because a leader's lease may rely on the "
            "longer election timeout of its earlier start; a restart begins this wait again",
            node.server.id,
            left,
        )
    while (left := node.promised_until - node.now()) > 0:  # noqa: ASYNC110  # two clocks
        await anyio.sleep(left + opened.settings.heartbeat)
    # It is safe to keep the longer promise, and the store reports its own failure.
    with suppress(StorageFull, StorageFailed, StorageCorrupt):
        await opened.store.write_promise(node.promise)
