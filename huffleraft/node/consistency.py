"""The consistency levels of reads. Every API uses these names.

- ``linearizable``: each read and write appears to take effect at a single moment between its
  request and its response. Any node can serve such a read, after a round trip to the leader.
- ``lease``: the same guarantee as ``linearizable``, as long as clock drift stays within the
  configured bound. The leader serves the read, and contacts no other node while it holds its lease.
- ``stale``: the node responds immediately from its local state, which may be arbitrarily old.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias, get_args

Consistency: TypeAlias = Literal["linearizable", "lease", "stale"]

CONSISTENCIES: Final[tuple[Consistency, ...]] = get_args(Consistency)


def consistency_of(word: str) -> Consistency:
    """Return *word* as a consistency level, or raise a ValueError that lists the valid ones."""
    for consistency in CONSISTENCIES:
        if word == consistency:
            return consistency
    raise ValueError(f"consistency is {word[:40]!r}; expected linearizable, lease or stale")


def check_max_staleness(seconds: float | None, consistency: Consistency) -> None:
    """Raise ValueError unless *seconds* is None, or a valid ``max_staleness`` for this read."""
    if seconds is None:
        return
    if consistency != "stale":
        raise ValueError(f"max_staleness is for stale reads; {consistency} ones are never stale")
    if not 0 < seconds < math.inf:
        raise ValueError(f"max_staleness is {seconds:g}; expected a number of seconds above 0")


@dataclass(frozen=True, slots=True)
class Staleness:
    """How far behind a node may have been when it served a stale read."""

    last_contact: float | None
    """Seconds since the node last heard from the leader.

    If the node is itself the leader, this is the time since it last heard from a quorum. The value
    is None if the node has had no such contact since it started.
    """
    lag: int
    """The number of entries that the node knew to be committed, but had not applied."""
