"""The dependencies and anomalies of transactions that read and write registers.

A write replaces the value, so a read does not reveal the order of the earlier writes. Three facts
about that order give edges directly:

- Null comes before every value.
- If a transaction reads a value and then writes the key, its own value comes later.
- If the isolation level keeps the process order or the real-time order, so do the writes.

Every anomaly that follows from these facts is real, but some anomalies do not follow from them.
`version_order` searches for those.
"""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from jepsen_lite.checkers.transactions.findings import Reason, anomaly
from jepsen_lite.checkers.transactions.graph import RW, WR, WW, Edge, Graph, Kind, Order
from jepsen_lite.checkers.transactions.transaction import Transaction, Write, index_writes
from jepsen_lite.history import Process
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import show

_RW_BY_PROCESS: Final = RW._replace(order=Order.PROCESS)
_RW_BY_REALTIME: Final = RW._replace(order=Order.REALTIME)

_ZERO_HINT: Final = (
    "A read of a key that has no value must return null, not 0. Maelstrom does not notice that."
)


class WritePair(NamedTuple):
    """Two transactions that wrote *key*, in the order in which they may have done so."""

    first: Transaction
    second: Transaction
    key: Hashable

    def swapped(self) -> "WritePair":
        """Return the other order."""
        return WritePair(self.second, self.first, self.key)


class Registers:
    """The readers of each version, and the transactions that are known to have committed.

    An indefinite transaction counts as committed if one of its writes was read. *order* is the
    order that the writes are expected to keep.
    """

    def __init__(self, transactions: Sequence[Transaction], order: Order) -> None:
        self.transactions = transactions
        self.committed = {transaction for transaction in transactions if transaction.ok}
        self._order = order
        self._writes = index_writes(transactions)
        self._readers: dict[tuple[Hashable, Hashable], list[Transaction]] = {}
        for transaction in transactions:
            for writes, key, value in transaction.steps:
                if not writes:
                    self._readers.setdefault((key, value), []).append(transaction)
                    if writer := self._writer(key, value):
                        self.committed.add(writer)
        self._writers: dict[Hashable, list[Transaction]] = {}
        for one in transactions:
            if one in self.committed:
                for key in dict.fromkeys(step.key for step in one.steps if step.writes):
                    self._writers.setdefault(key, []).append(one)

    @classmethod
    def of_part(cls, part: Sequence[Transaction], order: Order) -> "Registers":
        """Return the registers of some transactions. A read of another's write gives no edges."""
        return cls([replace(one, number=number) for number, one in enumerate(part)], order)

    def with_writers(self, part: Sequence[Transaction]) -> list[Transaction]:
        """Return *part* and the transactions whose writes it read, in order of invocation."""
        writers = (self._writer(key, value) for one in part for _, key, value in one.steps)
        return sorted({*part, *filter(None, writers)}, key=lambda one: one.number)

    def graph(self) -> Graph:
        """Return the graph of the edges that are known without a search."""
        graph = Graph(self.transactions)
        self.add_dependencies(graph)
        graph.add_order([one for one in self.transactions if one in self.committed], self._order)
        return graph

    def open_pairs(self) -> Iterator[WritePair]:
        """Yield the pairs of writes that real time does not order, those that are closest first."""
        is_timed = self._order is Order.REALTIME and all(t.has_invocation for t in self.committed)
        starts = [(key, at) for key, writers in self._writers.items() for at in range(len(writers))]
        distance = 0
        while starts:
            distance += 1
            earlier, starts = starts, []
            for key, at in earlier:
                writers = self._writers[key]
                if at + distance < len(writers):
                    first, second = writers[at], writers[at + distance]
                    if not (is_timed and _precedes(first, second, _RW_BY_REALTIME)):
                        starts.append((key, at))
                        yield WritePair(first, second, key)

    def edges_if(self, pair: WritePair) -> list[Edge]:
        """Return the edges that exist if the writes of *pair* happened in that order."""
        first, second, key = pair
        readers = self._readers.get((key, first.writes(key)[-1]), ())
        return [
            Edge(first, second, WW, key),
            *(Edge(one, second, RW, key) for one in readers if one not in (first, second)),
        ]

    def add_dependencies(self, graph: Graph) -> None:
        """Add the ww, wr and rw edges that follow from the three facts to *graph*."""
        writers = self._writers
        by_process: dict[tuple[Hashable, Process], list[Transaction]] = {}
        for key, each in writers.items():
            for one in each:
                by_process.setdefault((key, one.process), []).append(one)
        for (key, value), readers in self._readers.items():
            if value is None:
                graph.add_all(readers, writers.get(key, ()), RW, key)
            elif writer := self._writer(key, value):
                others = [reader for reader in readers if reader is not writer]
                for reader in others:
                    graph.add(writer, reader, WR, key)
                    # A dirty read of an indefinite transaction does not show that it committed.
                    if writer.ok and reader.overwrites(key, value):
                        graph.add(writer, reader, WW, key)
                graph.add_all(others, [one for one in others if one.updates(key, value)], RW, key)
                if self._order >= Order.PROCESS:
                    later = _next_writers(writer, by_process[key, writer.process], _RW_BY_PROCESS)
                    graph.add_all(others, later, _RW_BY_PROCESS, key)
                if self._order >= Order.REALTIME:
                    later = _next_writers(writer, writers[key], _RW_BY_REALTIME)
                    graph.add_all(others, later, _RW_BY_REALTIME, key)

    def justify(self, edge: Edge) -> Reason:
        """Return the reason for a ww, wr or rw *edge*."""
        source, target, key = edge.source, edge.target, edge.key
        if edge.kind is WR:
            value = next(value for value in target.reads(key) if self._writer(key, value) is source)
            return Reason(f"{target} read the {show(value)} that {source} wrote to key {show(key)}")
        wrote = f"{target} wrote {show(target.writes(key)[-1])}"
        if edge.kind is WW:
            value = next(value for value in source.writes(key) if target.overwrites(key, value))
            read = f"it read the {show(value)} that {source} wrote to key {show(key)}"
            return Reason(f"{wrote} after {read}")
        for value in source.reads(key):
            read = f"{source} read key {show(key)} as {show(value)}"
            writer = self._writer(key, value)
            if value is None:
                return Reason(f"{read}, and {wrote} to it")
            if target.updates(key, value):
                return Reason(f"{read}, and {wrote} after it read the same value", writer)
            if writer and writer is not source and _precedes(writer, target, edge.kind):
                return Reason(f"{read}, which {writer} had committed before {wrote}", writer)
        raise AssertionError("every edge should have a reason")

    def proof_of_commit(self, transaction: Transaction) -> Reason:
        """Return the read which shows that the indefinite *transaction* took effect."""
        return next(
            Reason(f"{reader} read the {show(value)} that it wrote to key {show(key)}", reader)
            for _, key, value in transaction.steps
            for reader in self._readers.get((key, value), ())
        )

    def anomalies(self) -> Iterator[Finding]:
        """Yield the anomalies that are not cycles."""
        for (key, value), readers in self._readers.items():
            updaters = [one for one in dict.fromkeys(readers) if one.updates(key, value)][:2]
            if len(updaters) > 1:
                yield anomaly(
                    "lost-update",
                    updaters,
                    *(
                        f"{one} read key {show(key)} as {show(value)}, "
                        f"and then wrote {show(one.writes(key)[-1])}."
                        for one in updaters
                    ),
                    "Both committed, although neither saw the other's write.",
                )
        for transaction in self.transactions:
            known: dict[Hashable, Hashable] = {}
            written = set()
            for writes, key, value in transaction.steps:
                if writes:
                    written.add((key, value))
                else:
                    problems: list[tuple[str, Transaction, str]] = []
                    if value is not None and (key, value) not in written:
                        problems += _wrong_origin(transaction, self._origin(key, value), key, value)
                    if known.get(key, value) != value:
                        expected = f"After its own earlier steps, it should be {show(known[key])}."
                        problems.append(("internal", transaction, expected))
                    for kind, other, sentence in problems:
                        read = f"{transaction} read key {show(key)} as {show(value)}."
                        yield anomaly(kind, [other, transaction], read, sentence)
                known[key] = value

    def _origin(self, key: Hashable, value: Hashable) -> Write | None:
        return self._writes.get(key, {}).get(value)

    def _writer(self, key: Hashable, value: Hashable) -> Transaction | None:
        """Return the transaction that wrote *value*, unless there is none or it failed."""
        write = self._origin(key, value)
        return None if write is None or write.transaction.failed else write.transaction


def _wrong_origin(
    reader: Transaction, write: Write | None, key: Hashable, value: Hashable
) -> Iterator[tuple[str, Transaction, str]]:
    """Yield an anomaly, a writer and a sentence if *reader* should not have seen *write*."""
    if write is None:
        sentence = "No transaction wrote that value to that key."
        yield "unexpected-element", reader, sentence + (f" {_ZERO_HINT}" if value == 0 else "")
    elif (writer := write.transaction) is reader:
        yield "future-read", reader, "It wrote that value only after that read."
    elif writer.failed:
        yield "G1a", writer, f"{writer} wrote that value, but it failed."
    elif not write.final:
        last = show(writer.writes(key)[-1])
        yield "G1b", writer, f"{writer} wrote that value, and then {last} in the same transaction."


def _precedes(first: Transaction, second: Transaction, kind: Kind) -> bool:
    """Return whether *first* comes before *second* in the order that *kind* relies on."""
    if first.completed_at is None or second.line < first.completed_at:
        return False
    if kind.order is Order.PROCESS:
        return first.process == second.process
    return kind.order is Order.REALTIME and second.has_invocation


def _next_writers(
    writer: Transaction, writers: Sequence[Transaction], kind: Kind
) -> Iterator[Transaction]:
    """Yield those of *writers* that directly follow *writer* in the order that *kind* relies on.

    The other later writers can be reached from these, by the edges of the order itself.
    """
    if writer.completed_at is None:
        return
    first_completion = float("inf")
    start = bisect_right(writers, writer.completed_at, key=lambda one: one.line)
    for index in range(start, len(writers)):
        later = writers[index]
        if later.line > first_completion:
            return
        first_completion = min(first_completion, later.completed_at or first_completion)
        if _precedes(writer, later, kind):
            yield later
