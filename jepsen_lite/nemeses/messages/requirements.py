"""Which trials exist at a point, and which of them a plain pass requires.

A *requirement* is a name, such as "hold at PUT:1 on entry>store during add at app". Any one of the
trials with that name meets it. Each sort of trial catches other mistakes:

- A reset finds an unsafe retry, or an unknown outcome that is reported as a failure.
- A reset with idle clients finds a stale cache or an abandoned job, which later writes would hide.
- A reset after one other write finds a server that takes another's update for its own.
- A delay finds a race between two steps.
- A hold finds a write that arrives after its timeout or its lease.
- A kill of the sender at each step finds an operation that stays half done.
- A kill on each link finds an early acknowledgement, or work that dies with its worker.
"""

from __future__ import annotations

from collections.abc import Iterator

from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses.messages.budget import BRIEF_SECONDS
from jepsen_lite.nemeses.messages.parts import ENTRY, FOLLOWER, LEADER, NODE, ends_of
from jepsen_lite.nemeses.messages.points import Sighting
from jepsen_lite.nemeses.messages.record import VICTIMS, Action, Aim, Point


def trials_at(point: Point, sighting: Sighting, seconds: float) -> Iterator[tuple[Aim, str]]:
    """Yield each trial with its requirement, or with "". A hold or a kill lasts for *seconds*."""
    link, message = _names(point, sighting)
    is_request, is_inner = not sighting.is_response, not sighting.is_edge
    is_step = is_request and is_inner and sighting.trace.is_write
    yield Aim(point, Action.RESET, 0.0, is_alone=True), f"reset with idle clients at {message}"
    if is_step:
        yield Aim(point, Action.RESET, 0.0), f"reset after one other write at {message}"
    yield Aim(point, Action.DELAY, BRIEF_SECONDS), f"delay at {message}" if is_inner else ""
    yield Aim(point, Action.RESET, BRIEF_SECONDS), f"reset at {message}"
    yield Aim(point, Action.HOLD, seconds), f"hold at {message}" if is_request else ""
    for action, party in VICTIMS.items():
        if party.of(point.key.link) == CLIENTS:
            continue
        place = message if is_step and action is Action.KILL_SENDER else f"a message {link}"
        has_begun = is_inner or not is_request  # Otherwise, this only kills an idle node.
        yield Aim(point, action, seconds), f"{action} at {place}" if has_begun else ""


def short_trials_at(point: Point, sighting: Sighting, _seconds: float) -> Iterator[tuple[Aim, str]]:
    """Yield the trial of a short sweep, if *point* is a request that a write sends to a service."""
    link, (_, message) = point.key.link, _names(point, sighting)
    is_inner = CLIENTS not in {link.source, link.target}
    if is_inner and sighting.trace.is_write and not sighting.is_response:
        yield Aim(point, Action.RESET, 0.0, is_alone=True), f"reset with idle clients at {message}"


def _names(point: Point, sighting: Sighting) -> tuple[str, str]:
    """Return names for the link and the message, which are equal if the code is probably the same.

    Replicas treat all writes alike, and a leader does not care which node the client has called.
    """
    trace, key = sighting.trace, point.key
    parts, seen = trace.cast.parts, trace.keys[sighting.at].link
    ends = {parts.get(end, CLIENTS) for end in (seen.source, seen.target)}
    context = point.operation
    if len(ends) == 1 or ends == {LEADER, FOLLOWER}:
        context = "a write" if trace.is_write else "a read"
    if point.entry in {LEADER, FOLLOWER}:
        key = key.renamed({ENTRY: point.entry})
    else:
        context += f" at {parts[trace.cast.entry]}{sighting.path}"
    link = key.renamed({LEADER: NODE, FOLLOWER: NODE}).link if sighting.is_edge else key.link
    notes = (
        " (like idle traffic)" * (key.after is not None),
        " (small)" * (key.largest is not None),
        " (another node)" * (point.is_later and FOLLOWER not in ends_of(key)),
    )
    message = f"{key.label}:{key.nth}{''.join(notes)} on {link}"
    return f"on {key.link} during {context}", f"{message} during {context}"
