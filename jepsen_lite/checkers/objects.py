"""The checker of objects that are created once, fetched by their ids, and perhaps edited.

The key of an operation is the object's marker. A `create` returns an object with the HTTP `status`,
and `late` if the object may take its time. So does a `create-twice`, which sends one idempotency
key in two requests. A `read` returns a `State`. The module `edits` has the rest.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, NamedTuple

from jepsen_lite.checkers.edits import LOST_UPDATE, REPAIR, Edit, name_of_pair
from jepsen_lite.checkers.evidence import (
    conclude,
    end_of,
    finding,
    is_final,
    is_interim,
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
    """An object that lacks the marker in a field that should keep it."""
    UNCLEAR = "unclear"
    """Not the finished object, but in a body without a length, which a fault may have cut off."""
    TWICE = "twice"
    """The two requests of a `create-twice` have an object each."""


_STATES: Final = tuple(State)
_EXISTS: Final = (State.PRESENT, State.UNFINISHED, State.TWICE)
_FOUND: Final = {
    State.UNFINISHED: "found it unfinished",
    State.MISSING: "found nothing",
    State.OTHER: "found an object in which a field lacks that marker",
    State.TWICE: "also found the object of the other request with the same idempotency key",
}
_WORDS: Final = {
    "stale": "not there right after {} acknowledged",
    "lost": "lost after {} acknowledged",
    "duplicated": "created twice with one idempotency key",
    LOST_UPDATE: "hit by a lost update: a request undid another one that was acknowledged",
    "vanished": "not there at the end, although {} acknowledged",
    "undeleted": "still there at the end, although {} deleted",
    "outdated": "without an acknowledged update at the end",
    "stuck": "not finished at the end",
}
"""What each kind of finding says. `model_table` lists those that may be due to a lag."""


def check(
    history: History,
    *,
    resources: int = 0,
    writes: Sequence[str] = (),
    allow_lost_updates: bool = False,
) -> Check:
    """Check that each acknowledged object is there: at once unless it is late, and at the end.

    The system has so many *resources*. A pass should have checked each kind in *writes*.
    """
    reads: defaultdict[Key, list[Operation]] = defaultdict(list)
    for read in filter(is_ok, named(history, "read")):
        is_calm = is_final(read) or is_interim(read)
        if is_calm or result_of(read) != State.UNCLEAR:
            reads[read.key].append(read)
    edits = {edit.key: edit for edit in named(history, "edit")}
    tally = _Tally(allow_lost_updates)
    for create in filter(is_ok, named(history, "create", "create-twice")):
        later = [one for one in reads[create.key] if one.invoked_at > end_of(create)]
        tally.add(create, later, edits.get(create.key))
    return conclude(
        "objects",
        history.operations,
        list(tally.findings()),
        passed=" ".join(tally.promises(resources)),
        details={
            "objects": len(tally.prompt) + len(tally.late),
            "writes": dict(tally.writes),
            **{kind: [one.proof[0].key for one in some] for kind, some in tally.misses.items()},
        },
        gaps=list(tally.gaps(writes)),
        missing=sum(map(len, tally.misses.values())),
    )


class _Miss(NamedTuple):
    """A write and the read that contradicts it, and a sentence about them."""

    proof: tuple[Operation, Operation]
    explanation: str


@dataclass
class _Tally:
    """The writes that had a final read, and the misses of each kind."""

    allows_lost_updates: bool
    prompt: list[Operation] = field(default_factory=list)
    late: list[Operation] = field(default_factory=list)
    edits: list[Edit] = field(default_factory=list)
    writes: Counter[str] = field(default_factory=Counter)
    """How many of each kind were acknowledged, and then judged."""
    unread: int = 0
    lost_updates: int = 0
    misses: defaultdict[str, list[_Miss]] = field(default_factory=lambda: defaultdict(list))

    def add(self, create: Operation, reads: list[Operation], edit: Operation | None) -> None:
        result: Any = result_of(create)
        if not isinstance(result, dict):
            reject_result(create, "an object with status and late")
        since = edit.invoked_at if edit else 0
        finals = [read for read in reads if is_final(read) and read.invoked_at > since]
        if edit is None:
            self._judge_creation(create, reads, finals)
        else:
            self._judge_creation(create, [read for read in reads if end_of(read) < since], [])
        if not finals:
            self.unread += 1
            return
        if edit is not None:
            self._judge_edit(edit, finals[-1])
        (self.late if result.get("late") else self.prompt).append(create)
        kind = str(result.get("kind", create.invoke.value))
        self.writes[kind if create.f == "create" else name_of_pair((kind, kind))] += 1

    def _judge_creation(
        self, create: Operation, reads: list[Operation], finals: list[Operation]
    ) -> None:
        result: Any = result_of(create)
        states = list(map(_state_of, reads))
        absent = [read for read in reads if _state_of(read) not in _EXISTS]
        if absent and not result.get("late"):
            is_gone = absent[-1] is reads[-1] and (finals or len(absent) < len(reads))
            self._note("lost" if is_gone else "stale", create, absent[-1 if is_gone else 0])
        if not finals:
            return
        last = finals[-1]
        was_stored = result.get("status") != 202 or len(absent) < len(reads)
        if _state_of(last) is State.TWICE:
            self._note("duplicated", create, last)
        elif result.get("late") and last in absent:
            self._note("vanished" if was_stored else "stuck", create, last)
        elif result.get("late") and State.PRESENT not in states:
            self._note("stuck", create, last)

    def _note(self, kind: str, create: Operation, read: Operation) -> None:
        result: Any = result_of(create)
        explanation = (
            f"{mention(create)} got {result.get('status')} for {show(result.get('path'))}, "
            f"with the marker {show(create.key)}, but {mention(read)} {_FOUND[_state_of(read)]}."
        )
        self.misses[kind].append(_Miss((create, read), explanation))

    def _judge_edit(self, operation: Operation, read: Operation) -> None:
        edit = Edit.parse(operation, read)
        self.edits.append(edit)
        self.writes.update(step.kind for step in edit.acknowledged)
        if edit.acknowledged and len(edit.steps) > 1:
            self.writes[name_of_pair(step.kind for step in edit.steps)] += 1
        if (kind := edit.violation()) == LOST_UPDATE and self.allows_lost_updates:
            self.lost_updates += 1
        elif kind:
            self.misses[kind].append(_Miss((operation, read), edit.describe(operation, read)))

    def findings(self) -> Iterator[Finding]:
        for kind, words in _WORDS.items():
            if misses := self.misses.get(kind):
                what = words.format("it was" if len(misses) == 1 else "they were")
                yield finding(
                    kind,
                    f"{counted(len(misses), 'object was', 'objects were')} {what}.",
                    misses[0].proof,
                    misses[0].explanation,
                    *[REPAIR] * (kind == LOST_UPDATE),
                    instances=(one.proof[0] for one in misses),
                )

    def gaps(self, writes: Sequence[str]) -> Iterator[Gap]:
        if self.unread:
            reason = f"{counted(self.unread, 'acknowledged object')} had no final read"
            remedy = "read every object at the end"
            yield Gap(GapCode.PARTLY_CHECKED, "the final state", reason, remedy)
        for kind in writes:
            if not self.writes[kind]:
                reason = "the run had no such request that was acknowledged"
                remedy = "look at the errors in the report, or raise --time-limit"
                yield Gap(GapCode.PARTLY_CHECKED, kind, reason, remedy)

    def promises(self, resources: int) -> Iterator[str]:
        creates = (*self.prompt, *self.late)
        if resources:
            yield f"It tested {len(_resources(creates))} of {counted(resources, 'resource')}."
        for some, promise in (
            (self.prompt, "there at once and at the end"),
            (self.late, "finished by the end; they were allowed to take their time"),
        ):
            if some:
                objects = f"{counted(len(some), 'object')} of {join_names(_resources(some), 'and')}"
                yield f"{objects} {'was' if len(some) == 1 else 'were'} {promise}."
        yield self._describe_edits()
        if repeated := sum(create.f == "create-twice" for create in creates):
            yield f"{counted(repeated, 'repeated POST')} created no duplicate."

    def _describe_edits(self) -> str:
        methods = [step.method for edit in self.edits for step in edit.acknowledged]
        if not methods:
            return "No update or deletion was checked."
        kinds = Counter("deletion" if method == "DELETE" else "update" for method in methods)
        edits = join_names([counted(number, kind) for kind, number in kinds.items()], "and")
        pairs = counted(sum(len(edit.steps) > 1 for edit in self.edits), "pair")
        excused = f", apart from {counted(self.lost_updates, 'allowed lost update')}"
        return (
            f"{edits} held at the end{excused * bool(self.lost_updates)}, "
            f"after {pairs} of simultaneous requests."
        )


def _state_of(read: Operation) -> State:
    if (result := result_of(read)) not in _STATES:
        reject_result(read, join_names(_STATES, "or"))
    return State.OTHER if result == State.UNCLEAR else State(str(result))


def _resources(creates: Sequence[Operation]) -> list[str]:
    return sorted({str(create.invoke.value) for create in creates})
