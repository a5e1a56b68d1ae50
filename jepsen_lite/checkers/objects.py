"""The checker of objects that are created once, and then fetched by their ids.

The key of an operation is the object's marker. A `create` returns an object with the HTTP `status`,
and `late` if the object may take its time. A `read` returns a `State`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final

from jepsen_lite.checkers.evidence import (
    conclude,
    end_of,
    finding,
    is_final,
    is_ok,
    mention,
    named,
    reject_result,
    result_of,
)
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import Key, counted, join_names, show


class State(StrEnum):
    """What a read has found at the object's id."""

    PRESENT = "present"
    UNFINISHED = "unfinished"
    """The object is there, but the work on it has not ended."""
    MISSING = "missing"
    OTHER = "other"
    """An object without the marker."""


_EXISTS: Final = (State.PRESENT, State.UNFINISHED)
_FOUND: Final = {
    State.UNFINISHED: "found it unfinished",
    State.MISSING: "found nothing",
    State.OTHER: "found an object without its marker",
}
_WORDS: Final = {
    "stale": "not there right after {} acknowledged",
    "lost": "lost after {} acknowledged",
    "vanished": "not there at the end, although {} acknowledged",
    "stuck": "not finished at the end",
}
"""What each kind of finding says. Only the last two may be due to a lag."""


def check(history: History) -> Check:
    """Check that each acknowledged object is there: at once unless it is late, and at the end."""
    reads: defaultdict[Key, list[Operation]] = defaultdict(list)
    for read in filter(is_ok, named(history, "read")):
        if result_of(read) not in tuple(State):
            reject_result(read, join_names(list(State), "or"))
        reads[read.key].append(read)
    tally = _Tally()
    for create in filter(is_ok, named(history, "create")):
        tally.add(create, [one for one in reads[create.key] if one.invoked_at > end_of(create)])
    reason = f"{counted(tally.unread, 'acknowledged object')} had no final read"
    gap = Gap(GapCode.PARTLY_CHECKED, "the final state", reason, "read every object at the end")
    return conclude(
        "objects",
        list(tally.findings()),
        passed=tally.promises(),
        details={
            "objects": len(tally.prompt) + len(tally.late),
            **{kind: [create.key for create, _ in misses] for kind, misses in tally.misses.items()},
        },
        gaps=[gap] if tally.unread else [],
        missing=sum(map(len, tally.misses.values())),
    )


@dataclass
class _Tally:
    """The creates that had a final read, and each miss with the read that shows it."""

    prompt: list[Operation] = field(default_factory=list)
    late: list[Operation] = field(default_factory=list)
    unread: int = 0
    misses: defaultdict[str, list[tuple[Operation, Operation]]] = field(
        default_factory=lambda: defaultdict(list)
    )

    def add(self, create: Operation, reads: list[Operation]) -> None:
        result: Any = result_of(create)
        if not isinstance(result, dict):
            reject_result(create, "an object with status and late")
        is_late, finals = bool(result.get("late")), list(filter(is_final, reads))
        absent = [read for read in reads if result_of(read) not in _EXISTS]
        if absent and not is_late:
            is_gone = absent[-1] is reads[-1] and (finals or len(absent) < len(reads))
            self.misses["lost" if is_gone else "stale"].append(
                (create, absent[-1 if is_gone else 0])
            )
        if not finals:
            self.unread += 1
            return
        (self.late if is_late else self.prompt).append(create)
        states, last = set(map(result_of, reads)), finals[-1]
        was_stored = result.get("status") != 202 or not states.isdisjoint(_EXISTS)
        if is_late and result_of(last) not in _EXISTS:
            self.misses["vanished" if was_stored else "stuck"].append((create, last))
        elif is_late and State.PRESENT not in states:
            self.misses["stuck"].append((create, last))

    def findings(self) -> Iterator[Finding]:
        for kind, words in _WORDS.items():
            if misses := self.misses.get(kind):
                create, read = misses[0]
                result: Any = result_of(create)
                what = words.format("it was" if len(misses) == 1 else "they were")
                yield finding(
                    kind,
                    f"{counted(len(misses), 'object was', 'objects were')} {what}.",
                    (create, read),
                    f"{mention(create)} got {result.get('status')} for {show(result.get('path'))}, "
                    f"with the marker {show(create.key)}, but {mention(read)} "
                    f"{_FOUND[State(str(result_of(read)))]}.",
                    instances=(create for create, _ in misses),
                )

    def promises(self) -> str:
        kinds = (
            (self.prompt, "there at once and at the end"),
            (self.late, "finished by the end; they were allowed to take their time"),
        )
        return " ".join(
            f"{counted(len(creates), 'object')} of {_resources(creates)} "
            f"{'was' if len(creates) == 1 else 'were'} {promise}."
            for creates, promise in kinds
            if creates
        )


def _resources(creates: list[Operation]) -> str:
    return join_names(sorted({str(create.invoke.value) for create in creates}), "and")
