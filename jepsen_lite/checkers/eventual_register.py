"""The checker of registers whose reads may lag, as those from a cache do.

Any read may return null, or the value of a write that has begun and did not fail. Only the last
final read of a key at each node must return a value that can be the last, and all of those must
agree. A write with an unknown outcome may take effect at any time, so it can always be the last.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from jepsen_lite.checkers.evidence import (
    conclude,
    end_of,
    finding,
    is_failed,
    is_final,
    is_ok,
    last_at_each_node,
    last_line_of,
    mention,
    result_of,
)
from jepsen_lite.checkers.linearizability.lost_writes import Miss, find_misses
from jepsen_lite.checkers.linearizability.sentence import explain_miss
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import Key, counted, show


def check(history: History) -> Check:
    """Check that no read invents a value, and that each key ends with one that can be its last."""
    by_key: defaultdict[Key, list[Operation]] = defaultdict(list)
    for operation in history.operations:
        by_key[operation.key].append(operation)
    tally = _Tally()
    for operations in by_key.values():
        tally.add_key(operations)
    reason = f"{counted(tally.unread, 'key')} with an acknowledged write had no final read"
    gap = Gap(GapCode.PARTLY_CHECKED, "the final state", reason, "read every key at the end")
    return conclude(
        "eventual-register",
        history.operations,
        list(tally.findings()),
        passed=f"{counted(tally.checked, 'key')} ended with a value that can be the last.",
        details={"keys": tally.checked, "unread_keys": tally.unread},
        gaps=[gap] if tally.unread else [],
        missing=len(tally.lost) + len(tally.stale) + len(tally.diverged),
    )


@dataclass
class _Tally:
    """What the keys have shown. Only those with an acknowledged write are checked or unread."""

    checked: int = 0
    unread: int = 0
    unexpected: list[Operation] = field(default_factory=list)
    lost: list[Miss] = field(default_factory=list)
    stale: list[Miss] = field(default_factory=list)
    diverged: list[tuple[Operation, Operation]] = field(default_factory=list)

    def add_key(self, operations: Sequence[Operation]) -> None:
        writes = [one for one in operations if one.f != "read" and not is_failed(one)]
        reads = [one for one in operations if one.f == "read" and is_ok(one)]
        begun = {write.invoke.value: write.invoked_at for write in reversed(writes)} | {None: 0}
        self.unexpected += [
            read for read in reads if begun.get(result_of(read), end_of(read)) >= end_of(read)
        ]
        quiet = last_line_of(writes)
        finals = last_at_each_node(one for one in reads if is_final(one) and one.invoked_at > quiet)
        if any(map(is_ok, writes)):
            self.checked += bool(finals)
            self.unread += not finals
        misses = [find_misses([*writes, read])[0] for read in finals]
        if any(misses):
            (self.lost if all(misses) else self.stale).extend(m for some in misses for m in some)
        elif others := [read for read in finals if result_of(read) != result_of(finals[0])]:
            self.diverged.append((finals[0], others[0]))

    def findings(self) -> Iterator[Finding]:
        if reads := self.unexpected:
            yield finding(
                "unexpected",
                f"{counted(len(reads), 'read')} returned a value that was not written.",
                reads[:1],
                f"On key {show(reads[0].key)}, {_returned(reads[0])}.",
                "Every write of that value to that key failed or began later, if there was any.",
                instances=reads,
            )
        if self.lost:
            cause = "Either the write was lost, or every node reads from a stale cache."
            yield _outdated("lost", self.lost, "every node", cause)
        if self.stale:
            yield _outdated("stale", self.stale, "some nodes", "Another node was up to date.")
        if self.diverged:
            one, other = self.diverged[0]
            yield finding(
                "diverged",
                f"{counted(len(self.diverged), 'key')} ended with different values at two nodes.",
                (one, other),
                f"On key {show(one.key)}, {_returned(one)}, but {_returned(other)}.",
            )


def _returned(read: Operation) -> str:
    return f"{mention(read)} returned {show(result_of(read))}"


def _outdated(kind: str, misses: Sequence[Miss], where: str, note: str) -> Finding:
    first, keys = misses[0], {miss.read.key for miss in misses}
    return finding(
        kind,
        f"{counted(len(keys), 'key')} ended with an outdated value at {where}.",
        filter(None, (first.source, first.write, first.read)),
        f"{explain_miss(first.write, first.read)}.",
        note,
        instances=(miss.write for miss in misses),
    )
