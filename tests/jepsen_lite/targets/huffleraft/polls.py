"""Status polls for tests."""

from __future__ import annotations

from typing import Any

from jepsen_lite.targets.huffleraft.cluster.status import Status, StatusSample


def polled(node: str, begin_ns: int, end_ns: int = 0, **fields: Any) -> StatusSample:
    """Return a poll of *node*. It is a follower in term 1, unless *fields* say otherwise."""
    defaults = {"boot": 1, "role": "follower", "term": 1, "commit_index": 1, "last_applied": 1}
    status = Status(id=node, **({"ready": True} | defaults | fields))
    return StatusSample(node=node, begin_ns=begin_ns, end_ns=end_ns or begin_ns + 1, status=status)
