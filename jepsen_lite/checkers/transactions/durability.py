"""Find the committed writes that are gone at the end of a run.

An isolation level without real time lets a read come before any write, so it accepts a database
that keeps nothing. Final reads are sent after the faults have been healed and the nodes have
settled, so at every level, some node must return each write that nothing can have replaced.

Nothing replaces an append. Any other write can replace a write to a register, unless it is known to
come first: a transaction saw or wrote that value, and then overwrote it.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from typing import Any, Final, NamedTuple

from jepsen_lite.checkers.evidence import identity, is_failed, is_final
from jepsen_lite.checkers.transactions.findings import show_list
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.registers import Registers
from jepsen_lite.checkers.transactions.transaction import Transaction
from jepsen_lite.errors import Refused
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import counted, show

_NO_WRITE_SEEN: Final = Gap(
    GapCode.PARTLY_CHECKED,
    "lost writes",
    "no read returned a write of another transaction",
    "end the history by reading every key",
)


class _Access(NamedTuple):
    """A read or a write of *value*."""

    transaction: Transaction
    key: Hashable
    value: Any


class Durability:
    """Compares the acknowledged writes in *evidence* with the final reads of *history*."""

    def __init__(self, history: History, evidence: Lists | Registers) -> None:
        self._of_lists = isinstance(evidence, Lists)
        self._nodes: set[Hashable] = set()
        """The nodes that were sent final reads, except for standbys, which refuse them all."""
        self._finals: dict[Hashable, dict[Hashable, _Access]] = {}
        """The last final read of each key at each node."""
        for operation, transaction in zip(history.operations, evidence.transactions, strict=True):
            if is_final(operation) and not _was_refused(operation):
                node = identity(operation.invoke.extra.get("node"))
                self._nodes.add(node)
                for writes, key, value in transaction.steps:
                    if not writes:
                        self._finals.setdefault(key, {})[node] = _Access(transaction, key, value)
        self._saw_a_write = _saw_a_write(evidence)

        writers: dict[Hashable, dict[Hashable, Transaction]] = {key: {} for key in self._finals}
        for transaction in evidence.transactions if writers else ():
            for writes, key, value in transaction.steps if transaction.ok else ():
                if writes and key in writers:
                    writers[key][value] = transaction
        self._lost: list[_Access] = []
        self._undecided = self._lagging = self._reordered = 0
        self.missing = 0
        """How many writes the final reads miss, added up over the nodes."""
        for key, written in writers.items():
            self._compare(key, written)

    def _compare(self, key: Hashable, written: dict[Hashable, Transaction]) -> None:
        reads = self._finals[key].values()
        results = Counter(read.value for read in reads)
        if self._of_lists:
            misses = [written.keys() - result for result in results]
        else:
            misses = [_later_values(key, result, written) for result in results]
        begin = min(read.transaction.line for read in reads)
        for value, writer in written.items():
            if (writer.completed_at or begin) >= begin:
                continue
            self.missing += sum(
                nodes
                for nodes, missed in zip(results.values(), misses, strict=True)
                if value in missed
            )
            if not all(value in missed for missed in misses):
                self._lagging += any(value in missed for missed in misses)
                self._reordered += not self._of_lists and all(
                    result in written and (written[result].completed_at or 0) < writer.line
                    for result in results
                )
            elif len(reads) < len(self._nodes):
                self._undecided += 1
            else:
                self._lost.append(_Access(writer, key, value))

    def finding(self) -> Finding | None:
        """Return the finding about the lost writes, if there are any."""
        if not self._lost:
            return None
        writer, key, value = min(self._lost, key=lambda write: write.transaction.line)
        reads = list(self._finals[key].values())
        reader, _, result = reads[-1]
        verb, shown = ("appended", show_list(result)) if self._of_lists else ("wrote", show(result))
        older = "" if self._of_lists or result is None else ", which had been overwritten by then"
        return Finding(
            "lost",
            f"{_writes_were(len(self._lost))} lost.",
            (writer.line, *(read.transaction.line for read in reads)),
            (
                f"{writer} {verb} {show(value)} to key {show(key)} and committed.",
                f"The final read {reader} began later and returned {shown}{older}.",
                "No node had the write at the end, and no transaction can have replaced it.",
            ),
            instances=tuple(sorted({write.transaction.line for write in self._lost})),
        )

    def doubt(self) -> str | None:
        """Return why it is unknown whether writes were lost, or None."""
        if self._undecided:
            missing = f"{_writes_were(self._undecided)} missing from the final reads"
            return f"{missing}, but not every node could be read."
        if self._finals and not self._saw_a_write:
            return f"{_NO_WRITE_SEEN.reason.capitalize()}."
        return None

    def limits(self) -> Iterator[Gap]:
        """Yield a gap for each sign of a loss that a weak level allows."""
        if not self._saw_a_write and not self._finals:
            yield _NO_WRITE_SEEN
        if self._lagging:
            yield Gap(
                GapCode.PARTLY_CHECKED,
                "the convergence of the replicas",
                f"{_writes_were(self._lagging)} still missing at some nodes at the end, which "
                "this level allows",
                "raise the target's settle_seconds",
            )
        if self._reordered:
            yield Gap(
                GapCode.METHOD_LIMIT,
                "the loss of overwritten values",
                f"{_writes_were(self._reordered)} either lost or replaced by an earlier write, "
                "which this level allows",
            )


def _saw_a_write(evidence: Lists | Registers) -> bool:
    """Return whether any transaction read a value that it had not written itself."""
    return any(
        value is not None and value not in transaction.writes(key)
        for transaction in evidence.transactions
        for writes, key, result in transaction.steps
        if not writes
        for value in (result if isinstance(evidence, Lists) else (result,))
    )


def _later_values(
    key: Hashable, value: Hashable, written: dict[Hashable, Transaction]
) -> set[Hashable]:
    """Return the values among *written* that definitely come after *value* in a register."""
    if value is None:
        return set(written)
    following: dict[Hashable, list[Hashable]] = {}
    for writer in set(written.values()):
        seen: list[Hashable] = []
        for step in writer.steps:
            if step.key == key:
                while step.writes and seen:
                    following.setdefault(seen.pop(), []).append(step.value)
                seen.append(step.value)
    later: set[Hashable] = set()
    waiting = [value] if value in written else []  # An unknown outcome may commit at any time.
    while waiting:
        found = following.pop(waiting.pop(), ())
        later.update(found)
        waiting += found
    return later - {value}


def _was_refused(operation: Operation) -> bool:
    """Return whether the client raised `Refused`. Up to 0.13.0, only the error's text said so."""
    if (end := operation.completion) is None or not is_failed(operation):
        return False
    return bool(end.extra.get("refusal", str(end.error).startswith(Refused.__name__)))


def _writes_were(number: int) -> str:
    return counted(number, "acknowledged write was", "acknowledged writes were")
