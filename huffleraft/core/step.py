"""The entry point of the core: `step` applies Raft's rules, with the policies' decisions."""

from __future__ import annotations

from huffleraft.core.events import Event
from huffleraft.core.lost_entries import in_version_1
from huffleraft.core.policies.decide import decide, note_outcome
from huffleraft.core.rules import apply_rules
from huffleraft.core.state import Server, Transition


def step(server: Server, event: Event, *, protocol: int = 1) -> Transition:
    """Return the server's state after *event*, and the effects to carry out, in order.

    This is a pure function: equal arguments give equal results, and there are no side effects. No
    message from a peer can make it raise an exception. An AssertionError means that the core has a
    bug, or that the embedder broke one of its obligations.

    Pass 2 as *protocol* if your wire format has `Reminder`. It changes no rule (`lost_entries`).
    """
    assert protocol in (1, 2), "protocol must be 1 or 2"
    server, decisions = decide(server, event)
    server, effects = apply_rules(server, event, decisions)
    if protocol == 1:
        effects = tuple(map(in_version_1, effects))
    return note_outcome(server, decisions, effects), effects
