"""The dependencies between transactions that read lists and append to them.

A list only grows, so every read of a key should be a prefix of the longest read. The longest read
therefore gives the order of the appends. A committed append that no read returned comes after all
of those. The order among such appends is unknown.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from jepsen_lite.checkers.transactions.cycles import Cycle
from jepsen_lite.checkers.transactions.findings import Reason, show_list
from jepsen_lite.checkers.transactions.graph import RW, WR, WW, WW_IF_COMMITTED, Edge, Graph
from jepsen_lite.checkers.transactions.transaction import Transaction, Write, index_writes
from jepsen_lite.support.values import show

Elements = tuple[Hashable, ...]


@dataclass(slots=True)
class ListHistory:
    """The appends to one key, by element, and the transactions that read each version of it."""

    key: Hashable
    appends: dict[Hashable, Write] = field(default_factory=dict)
    readers: dict[Elements, list[Transaction]] = field(default_factory=dict)
    longest: Elements = ()
    position: dict[Hashable, int] = field(default_factory=dict)
    """The first index of each element in the *longest* read."""

    def forks(self) -> list[Elements]:
        """Return the versions that were read and are not a prefix of the longest one."""
        return [read for read in self.readers if read != self.longest[: len(read)]]

    def writer(self, element: Hashable) -> Transaction | None:
        """Return the transaction that appended *element*, unless there is none or it failed."""
        write = self.appends.get(element)
        return None if write is None or write.transaction.failed else write.transaction

    def order(self) -> list[tuple[int, Transaction]]:
        """Return the index and the writer of each element of the longest read that has a writer."""
        writers = ((index, self.writer(element)) for element, index in self.position.items())
        return [(index, writer) for index, writer in writers if writer is not None]

    def ordered_pair(
        self, first: Transaction, second: Transaction
    ) -> tuple[Hashable, Hashable] | None:
        """Return an element of *first*, and one of *second* that is known to come after it."""
        unread = len(self.longest)
        for earlier in reversed(first.writes(self.key)):
            for later in second.writes(self.key):
                if self.position.get(earlier, unread) < self.position.get(later, unread):
                    return earlier, later
        return None


class Lists:
    """The history of every key, and the transactions that are known to have committed.

    An indefinite transaction counts as committed if one of its appends was read. Otherwise it is
    left out, because it may never have taken effect.
    """

    def __init__(self, transactions: Sequence[Transaction]) -> None:
        self.transactions = transactions
        self.keys = {
            key: ListHistory(key, each) for key, each in index_writes(transactions).items()
        }
        for transaction in transactions:
            for writes, key, value in transaction.steps:
                if not writes:
                    if key not in self.keys:
                        self.keys[key] = ListHistory(key)
                    self.keys[key].readers.setdefault(value, []).append(transaction)
        self.committed = {transaction for transaction in transactions if transaction.ok}
        for history in self.keys.values():
            history.longest = max(history.readers, key=len, default=())
            for index, element in enumerate(history.longest):
                history.position.setdefault(element, index)
            for read in (history.longest, *history.forks()):
                self.committed.update(filter(None, map(history.writer, read)))

    def add_dependencies(self, graph: Graph) -> None:
        """Add the ww, wr and rw edges to *graph*."""
        for key, history in self.keys.items():
            order = history.order()
            forks = set(history.forks())
            for (_, earlier), (_, later) in pairwise(order):
                graph.add(earlier, later, WW, key)
            following = dict(_following(order))
            up_to_date = []
            for read, readers in history.readers.items():
                if read and (writer := history.writer(read[-1])):
                    for reader in readers:
                        graph.add(writer, reader, WR, key)
                if read in forks:
                    continue
                if len(read) in following:
                    for reader in readers:
                        graph.add(reader, following[len(read)], RW, key)
                else:
                    up_to_date += readers
            if forks:
                continue  # The key has no single order, so an unread append may belong anywhere.
            unread = self.unread(key)
            graph.add_all(up_to_date, unread, RW, key)
            certain = [entry for entry in order if entry[1].ok]
            for _, last in dict.fromkeys(certain[-1:] + order[-1:]):
                for writer in unread:
                    graph.add(last, writer, WW if last.ok and writer.ok else WW_IF_COMMITTED, key)

    def unread(self, key: Hashable) -> list[Transaction]:
        """Return the writer of each committed append to *key* that its longest read lacks."""
        history = self.keys[key]
        return [
            write.transaction
            for element, write in history.appends.items()
            if element not in history.position and write.transaction in self.committed
        ]

    def justify(self, edge: Edge) -> Reason:
        """Return the reason for a ww, wr or rw *edge*."""
        source, target, history = edge.source, edge.target, self.keys[edge.key]
        key = f"key {show(edge.key)}"
        if edge.kind is WR:
            read = next(r for r in target.reads(edge.key) if r and history.writer(r[-1]) is source)
            return Reason(
                f"{target} read {key} as {show_list(read)}, and {source} appended {show(read[-1])}"
            )
        if edge.kind is RW:
            read, element = next(
                (read, element)
                for read in source.reads(edge.key)
                for element in target.writes(edge.key)
                if element not in read
            )
            return Reason(
                f"{source} read {key} as {show_list(read)}, "
                f"without the {show(element)} that {target} appended"
            )
        pair = history.ordered_pair(source, target)
        assert pair is not None, "every ww edge comes from two elements"
        earlier, later = pair
        witness, index = history.readers[history.longest][0], history.position.get(later)
        return Reason(
            f"{source} appended {show(earlier)} to {key} before {target} appended {show(later)}: "
            f"{witness} read {show_list(history.longest, index)}"
            + (f", without {show(later)}" if index is None else ""),
            witness,
        )

    def shorten(self, cycle: Cycle) -> Cycle:
        """Replace each run of ww edges on one key by a single edge, which one read proves."""
        edges = [cycle[0]]
        for edge in cycle[1:]:
            last = edges[-1]
            if (
                last.kind is edge.kind is WW
                and last.key == edge.key
                and last.source is not edge.target
                and self.keys[edge.key].ordered_pair(last.source, edge.target)
            ):
                edges[-1] = last._replace(target=edge.target)
            else:
                edges.append(edge)
        return tuple(edges)

    def proof_of_commit(self, transaction: Transaction) -> Reason:
        """Return the read which shows that the indefinite *transaction* took effect."""
        return next(
            Reason(f"{reader} read the {show(element)} that it appended to key {show(key)}", reader)
            for _, key, element in transaction.steps
            for read, (reader, *_) in self.keys[key].readers.items()
            if element in read
        )


def _following(order: Sequence[tuple[int, Transaction]]) -> Iterator[tuple[int, Transaction]]:
    """Yield each length of a prefix, with the first writer in *order* that the prefix lacks."""
    start = 0
    for index, writer in order:
        for length in range(start, index + 1):
            yield length, writer
        start = index + 1
