"""Keeps the known differences between members on the disk, so that they outlast a restart."""

from __future__ import annotations

import logging
from typing import Protocol

import anyio

from huffleraft.node.runtime.findings import Findings, KnownDifference

_log = logging.getLogger("huffleraft.node")


class DifferenceStore(Protocol):
    """The place where a node keeps the differences that it knows of."""

    @property
    def saved(self) -> tuple[KnownDifference, ...]:
        """The differences that are on the disk."""
        ...

    async def save(self, differences: tuple[KnownDifference, ...]) -> None:
        """Durably replace the saved differences. Raises OSError."""
        ...


async def keep_saved(findings: Findings, store: DifferenceStore, retry: float) -> None:
    """Save each change of *findings* until cancelled. Repeat a failed save after *retry* s."""
    has_failed = False
    while True:
        while findings.differences == store.saved:
            await findings.changed()
        try:
            with anyio.CancelScope(shield=True):
                await store.save(findings.differences)
            has_failed = False
        except OSError as error:
            if not has_failed:
                _log.error("the result of the state comparison cannot be saved yet: %s", error)
            has_failed = True
            await anyio.sleep(retry)
