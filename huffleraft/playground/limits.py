"""Limits on the size of a run, so that a script from a link cannot keep the page busy for long."""

from __future__ import annotations

from typing import NamedTuple

from huffleraft.core import Log

MAX_REQUEST = 1 << 20
"""Characters in a request."""
MAX_RESPONSE = 100 << 20
"""Characters in the frames of a response."""
MAX_LINES = 10_000
"""Lines in a script, including comments."""
MAX_FRAMES = 5000
MAX_AUTO = 500
"""Frames that one request may ask the clock for."""
MAX_SERVERS = 9
MAX_INDEX = 100
"""No client's request may make a log longer than this."""
MAX_CLIENT_REQUESTS = 300
MAX_MESSAGES = 200
"""Once this many messages are in flight, no command may send more on its own initiative."""
MAX_HELD = 1000
"""The same for writes in flight and the messages that wait for them, taken together."""

_REQUESTS = ("propose", "read", "configure", "transfer", "inject")
_SENDERS = (*_REQUESTS, "expire", "campaign", "append", "repeat", "snapshot")


class Usage(NamedTuple):
    """How much a run has used of each limit."""

    frames: int = 0
    last_index: int = 0
    requests: int = 0
    messages: int = 0
    held: int = 0


def length_of(log: Log, applied: int) -> int:
    """Count the entries of a server. An injected snapshot may claim more than it has *applied*."""
    return min(log.base.index, applied) + len(log)


def is_near(usage: Usage) -> bool:
    """Whether the limits may refuse a command that makes at most one request."""
    limits = (MAX_FRAMES, MAX_INDEX, MAX_CLIENT_REQUESTS, MAX_MESSAGES, MAX_HELD)
    return any(used >= limit for used, limit in zip(usage, limits, strict=True))


def refusal(usage: Usage, command: str) -> str | None:
    """Return the reason why *command* would exceed a limit, or None if it may run."""
    word, *rest = command.split()
    if usage.frames >= MAX_FRAMES:
        return f"a run may have at most {MAX_FRAMES} steps; go back or start again"
    if word == "cluster" and sum(w[0] == "n" and w[1:].isdigit() for w in rest) > MAX_SERVERS:
        return f"the playground runs at most {MAX_SERVERS} servers"
    counts = word in ("propose", "read") and rest[1:] and rest[1].isdecimal()
    count = int(rest[1]) if counts else 1
    too_long = word in ("propose", "configure", "inject") and usage.last_index + count > MAX_INDEX
    if too_long or (word == "log" and sum(":" in w for w in rest) > MAX_INDEX):
        return f"a log in the playground may have at most {MAX_INDEX} entries"
    if word in _REQUESTS and usage.requests + count > MAX_CLIENT_REQUESTS:
        return f"a run may have at most {MAX_CLIENT_REQUESTS} requests from clients"
    sends = word in _SENDERS or (word == "deliver" and not {"keep", "copy"}.isdisjoint(rest))
    if sends and usage.messages >= MAX_MESSAGES:
        return f"{MAX_MESSAGES} messages are in flight; deliver or drop some of them first"
    if sends and usage.held >= MAX_HELD:
        return f"{MAX_HELD} writes and messages are waiting for disks; flush a disk first"
    return None
