"""The sentences that describe an anomaly. They call the transaction invoked at line 12 "T12"."""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from jepsen_lite.checkers.transactions.cycles import Cycle, kind_of
from jepsen_lite.checkers.transactions.graph import PROCESS, REALTIME, Edge
from jepsen_lite.checkers.transactions.levels import cycle_name
from jepsen_lite.checkers.transactions.transaction import Transaction
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import show

ANOMALIES: Final = {
    "unexpected-element": "A read returned a value that no transaction wrote",
    "duplicate-elements": "A read returned the same element twice",
    "reordered-appends": "A read returned an append without the append that came before it",
    "incompatible-order": "Two reads disagree about the order of a list",
    "G1a": "A transaction read what a failed transaction wrote",
    "dirty-update": "A transaction appended to what a failed transaction appended",
    "G1b": "A transaction read an intermediate state of another transaction",
    "future-read": "A transaction read a value before it wrote that value itself",
    "lost-update": "Two transactions read the same version of a key, and both changed it",
    "internal": "A read contradicts an earlier step of the same transaction",
}
"""The anomalies that are not cycles, with a description of each."""

_SHAPES: Final = (
    "whose writes were applied in contradictory orders",
    "in which information flows in a circle",
    "in which one misses a write that must have come before it",
    "in which reads see writes in contradictory orders",
    "that no serial order can explain",
)
_ORDERS: Final = ("", ", given the order of each process", ", given their order in real time")

_ELEMENTS_SHOWN_MAX: Final = 8


class Reason(NamedTuple):
    """A clause that justifies an edge, and another transaction whose read it relies on, if any."""

    clause: str
    witness: Transaction | None = None


def anomaly(kind: str, transactions: Sequence[Transaction], *explanation: str) -> Finding:
    """Return a finding that is not a cycle. The last of *transactions* has the wrong result."""
    return Finding(kind, f"{ANOMALIES[kind]} ({kind}).", _lines(transactions), explanation)


def explain_cycle(cycle: Cycle, justify: Callable[[Edge], Reason]) -> Finding:
    """Return the finding for *cycle*. *justify* gives the reason for a ww, wr or rw edge."""
    shape, order = kind_of(cycle)
    name = cycle_name(shape, order)
    reasons = [_order_reason(edge) or justify(edge) for edge in cycle]
    first = cycle[0].source
    return Finding(
        name,
        f"There is a cycle of {len(cycle)} transactions {_SHAPES[shape]}{_ORDERS[order]} ({name}).",
        _lines([one.witness for one in reasons if one.witness] + [edge.target for edge in cycle]),
        (
            *(edge_sentence(edge, justify) for edge in cycle),
            f"So {first} comes before itself, which is impossible.",
        ),
        tuple((edge.source.line, edge.target.line, _label(edge)) for edge in cycle),
    )


def edge_sentence(edge: Edge, justify: Callable[[Edge], Reason]) -> str:
    """Return the sentence that explains *edge*. *justify* is as in `explain_cycle`."""
    reason = _order_reason(edge) or justify(edge)
    return f"{edge.source} comes before {edge.target}, because {reason.clause}."


def show_list(elements: Sequence[object], around: int | None = None) -> str:
    """Format a list. Of a long one, show the part *around* an index, or else the end."""
    end = len(elements) if around is None else max(around + 3, _ELEMENTS_SHOWN_MAX)
    start = max(0, min(end, len(elements)) - _ELEMENTS_SHOWN_MAX)
    parts = ["..."] * (start > 0) + [*map(show, elements[start:end])]
    return f"[{', '.join(parts + ['...'] * (end < len(elements)))}]"


def _order_reason(edge: Edge) -> Reason | None:
    """Return the reason for an edge of the process order or the real-time order."""
    if edge.kind is PROCESS:
        return Reason(f"process {show(edge.source.process)} ran them in that order")
    if edge.kind is REALTIME:
        completed = f"{edge.source} completed at line {edge.source.completed_at}"
        return Reason(f"{completed}, before {edge.target} began")
    return None


def _label(edge: Edge) -> str:
    """Return the label of *edge* in a drawing."""
    if edge.kind in (PROCESS, REALTIME):
        return edge.kind.label
    return f"{edge.kind.label} on key {show(edge.key)}"


def _lines(transactions: Sequence[Transaction]) -> tuple[int, ...]:
    """Return the lines of *transactions*. Of one that occurs twice, keep the last occurrence."""
    return tuple(reversed(dict.fromkeys(one.line for one in reversed(transactions))))
