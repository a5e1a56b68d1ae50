"""Polls of nodes, made by hand."""

from __future__ import annotations

from typing import Any

from jepsen_lite.targets.huffleraft.cluster import Status, StatusSample


def polled(node: str, begin_ns: int, end_ns: int = 0, **said: Any) -> StatusSample:
    """*node*, asked until then or for one tick, follows in term 1, but for what is *said*."""
    known = {"boot": 1, "role": "follower", "term": 1, "commit_index": 1, "last_applied": 1}
    status = Status(id=node, **({"ready": True} | known | said))
    return StatusSample(node=node, begin_ns=begin_ns, end_ns=end_ns or begin_ns + 1, status=status)
