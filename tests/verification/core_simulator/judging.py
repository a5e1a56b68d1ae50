"""Checks the clients' history, without looking at the servers.

Each key must be linearizable. Every key is read at the end, so this shows that acknowledged writes
are present and rejected ones are not. It cannot detect a write that was applied twice in a row, so
a key that is written only once must also have version 1.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from jepsen_lite.checkers.linearizability.linearizable import search_history
from jepsen_lite.history import Event, History
from jepsen_lite.history.models import KV
from jepsen_lite.outcome.verdict import Verdict

LINEARIZABLE, ONCE = "history: linearizable", "history: once"
ONCE_PREFIX = "once/"
"""The prefix of the keys that are written only once."""
NODES_MAX = 100_000
"""The limit on search states for each key, after which the result is unknown: a second or two."""


@dataclass(frozen=True, slots=True)
class Judgement:
    """The property that a history violates, if any, and whether the search was inconclusive."""

    broken: str | None
    seen: str
    unknown: bool = False


def judge(events: Sequence[Event]) -> Judgement:
    """Check that the history *events* is linearizable, and that no write was applied twice."""
    history = History.of(events, KV)
    result = search_history(history, nodes_max=NODES_MAX)
    if result.valid is Verdict.FALSE:
        return Judgement(LINEARIZABLE, result.message)
    repeated = list(_ran_twice(history.events))
    if repeated:
        return Judgement(ONCE, "; ".join(repeated[:3]))
    return Judgement(None, result.message, unknown=result.valid is Verdict.UNKNOWN)


def _ran_twice(events: Iterable[Event]) -> Iterable[str]:
    for event in events:
        version = event.extra.get("version", 1)
        if str(event.key).startswith(ONCE_PREFIX) and version != 1:
            yield f"{event.key} is written once, and has version {version}"
