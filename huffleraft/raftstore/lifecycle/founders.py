"""Logs which initial members a new cluster is waiting for (see `huffleraft.driver.founding`)."""

from __future__ import annotations

import logging
from itertools import chain, repeat
from typing import Final

import anyio

from huffleraft.errors.requests import MembersAwaited
from huffleraft.node.runtime.node import Node

_log = logging.getLogger("huffleraft.node")

_AT_FIRST: Final = ((1.0, logging.INFO), (4.0, logging.INFO), (10.0, logging.WARNING))
"""The pause before each line, and its level. Nodes that start a few seconds apart do not warn."""

_LATER: Final = (60.0, logging.WARNING)


async def report_unheard(node: Node) -> None:
    """Log the members that *node* is waiting for, until it has heard them all."""
    for pause, level in chain(_AT_FIRST, repeat(_LATER)):
        await anyio.sleep(pause)
        if not node.report.unheard:
            return
        _log.log(level, "%s", MembersAwaited(0, node.report.unheard))
