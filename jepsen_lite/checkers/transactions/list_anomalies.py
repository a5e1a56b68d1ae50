"""The anomalies of lists that can be seen without a dependency graph."""

from collections.abc import Hashable, Iterator

from jepsen_lite.checkers.transactions.findings import anomaly, show_list
from jepsen_lite.checkers.transactions.lists import Elements, ListHistory, Lists
from jepsen_lite.checkers.transactions.transaction import Transaction
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import show


def list_anomalies(lists: Lists) -> Iterator[Finding]:
    """Yield the anomalies of *lists* that are not cycles."""
    for history in lists.keys.values():
        forks = history.forks()
        for fork in forks:
            yield _incompatible_order(history, fork)
        # Every other read is a prefix of the longest, so it has no further elements to check.
        for read in (history.longest, *forks):
            yield from _wrong_elements(history, read)
        for read, readers in history.readers.items():
            yield from _intermediate_read(history, read, readers)
            yield from _lost_update(history.key, read, readers)
    for transaction in lists.transactions:
        yield from _contradictions(transaction)


def _read(reader: Transaction, key: Hashable, read: Elements, around: int | None = None) -> str:
    """Return the sentence that states what *reader* read."""
    return f"{reader} read key {show(key)} as {show_list(read, around)}."


def _incompatible_order(history: ListHistory, fork: Elements) -> Finding:
    """Return the finding for *fork*, a read that is not a prefix of the longest read."""
    index = next(index for index, element in enumerate(fork) if element != history.longest[index])
    reads = sorted((history.longest, fork), key=lambda read: history.readers[read][0].number)
    return anomaly(
        "incompatible-order",
        [history.readers[read][0] for read in reads],
        *(_read(history.readers[read][0], history.key, read, index) for read in reads),
        f"A list only grows, but these reads differ at position {index + 1}.",
    )


def _wrong_elements(history: ListHistory, read: Elements) -> Iterator[Finding]:
    """Yield the first anomaly of each kind among the elements of *read*."""
    problems: dict[str, tuple[int, list[Transaction], str]] = {}
    seen: set[Hashable] = set()
    aborted = None
    for index, element in enumerate(read):
        write = history.appends.get(element)
        if write is None:
            sentence = f"No transaction appended {show(element)} to that key."
            problems.setdefault("unexpected-element", (index, [], sentence))
            continue
        writer = write.transaction
        if element in seen:
            sentence = f"{writer} appended {show(element)} only once."
            problems.setdefault("duplicate-elements", (index, [writer], sentence))
        elif writer.failed:
            aborted = writer
            sentence = f"{writer} appended {show(element)}, but it failed."
            problems.setdefault("G1a", (index, [writer], sentence))
        elif write.earlier is not None and write.earlier.value not in seen:
            sentence = f"{writer} appended {show(write.earlier.value)} before {show(element)}."
            problems.setdefault("reordered-appends", (index, [writer], sentence))
        if aborted is not None and writer.ok:
            sentence = (
                f"{writer} appended {show(element)} after an element of {aborted}, which failed."
            )
            problems.setdefault("dirty-update", (index, [aborted, writer], sentence))
        seen.add(element)
    for kind, (index, writers, sentence) in problems.items():
        reader = history.readers[read][0]
        yield anomaly(kind, [*writers, reader], _read(reader, history.key, read, index), sentence)


def _intermediate_read(
    history: ListHistory, read: Elements, readers: list[Transaction]
) -> Iterator[Finding]:
    """Yield G1b for each of *readers* if *read* ends in the middle of another's appends."""
    write = history.appends.get(read[-1]) if read else None
    if write is None or write.final or write.transaction.failed:
        return
    writer = write.transaction
    for reader in readers:
        if reader is not writer:
            yield anomaly(
                "G1b",
                [writer, reader],
                _read(reader, history.key, read),
                f"{writer} appended {show(read[-1])}, and went on to append "
                f"{show(writer.writes(history.key)[-1])} in the same transaction.",
            )


def _lost_update(key: Hashable, read: Elements, readers: list[Transaction]) -> Iterator[Finding]:
    """Yield a lost update if two of *readers* began with *read* and then appended to *key*."""
    updaters = [one for one in dict.fromkeys(readers) if one.updates(key, read)]
    if len(updaters) > 1:
        yield anomaly(
            "lost-update",
            updaters[:2],
            *(
                f"{one} read key {show(key)} as {show_list(read)}, "
                f"and then appended {show(one.writes(key)[0])}."
                for one in updaters[:2]
            ),
            "Both committed, although neither saw the other's append.",
        )


def _contradictions(transaction: Transaction) -> Iterator[Finding]:
    """Yield the reads of *transaction* that contradict its own steps."""
    known: dict[Hashable, Elements] = {}  # The whole list after a read, and before that its end.
    was_read = set()
    to_come: dict[Hashable, set[Hashable]] = {}
    for writes, key, value in transaction.steps:
        if writes:
            to_come.setdefault(key, set()).add(value)
    for writes, key, value in transaction.steps:
        expected = known.get(key, ())
        if writes:
            known[key] = (*expected, value)
            to_come[key].remove(value)
            continue
        if to_come.get(key) and not to_come[key].isdisjoint(value):
            index = next(index for index, element in enumerate(value) if element in to_come[key])
            yield anomaly(
                "future-read",
                [transaction],
                _read(transaction, key, value, index),
                f"It appended {show(value[index])} only after that read.",
            )
        whole = key in was_read
        if expected != (value if whole else value[max(0, len(value) - len(expected)) :]):
            yield anomaly(
                "internal",
                [transaction],
                _read(transaction, key, value),
                f"After its own earlier steps, the list should {'be' if whole else 'end with'} "
                f"{show_list(expected)}.",
            )
        known[key] = value
        was_read.add(key)
