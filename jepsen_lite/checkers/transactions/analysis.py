"""Run the searches for anomalies in a history of transactions, and collect their results."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from jepsen_lite.checkers.transactions.cases import search_versions
from jepsen_lite.checkers.transactions.cycles import Cycle, find_cycles
from jepsen_lite.checkers.transactions.durability import Durability
from jepsen_lite.checkers.transactions.findings import ANOMALIES, explain_cycle
from jepsen_lite.checkers.transactions.graph import Graph, Order, Shape
from jepsen_lite.checkers.transactions.levels import (
    cycle_name,
    forbidden_by,
    mildest_cycle,
    ruled_out_by,
    strongest_order,
)
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.registers import Registers
from jepsen_lite.checkers.transactions.transaction import Transaction
from jepsen_lite.checkers.transactions.version_order import Outcome
from jepsen_lite.history import History
from jepsen_lite.outcome.verdict import Finding

_KINDS: Final = (*ANOMALIES, *(cycle_name(shape, order) for order in Order for shape in Shape))


@dataclass(frozen=True, slots=True, kw_only=True)
class Analysis:
    """What the searches have found in a history that should satisfy *levels*."""

    levels: Sequence[str]
    evidence: Lists | Registers
    committed: Sequence[Transaction]
    dependencies: int
    """The number of edges that start at a transaction."""
    examples: Mapping[str, Finding]
    """One finding for each kind of anomaly, the worst first."""
    forbidden: frozenset[str]
    """The kinds of anomaly that any of the levels forbids."""
    unfinished: Sequence[str]
    """The kinds of cycle whose search ran out of its budget."""
    searches: Mapping[Outcome, Sequence[str]]
    """The levels whose search for an order of the writes found no anomaly, by its outcome."""
    durability: Durability
    loss: Finding | None


def analyze(
    history: History,
    evidence: Lists | Registers,
    anomalies: Iterable[Finding],
    levels: Sequence[str],
    budget: int,
) -> Analysis:
    """Add the cycles and the lost writes in *evidence* to the other *anomalies*."""
    examples = _first_of_each_kind(anomalies)
    transactions, order = evidence.transactions, strongest_order(levels)
    committed = [one for one in transactions if one in evidence.committed]
    graph = Graph(transactions)
    evidence.add_dependencies(graph)
    graph.add_order(committed, order)
    cycles = find_cycles(graph, order, budget)
    for kind, cycle in cycles.found.items():
        examples[cycle_name(*kind)] = _explain(cycle, evidence)

    forbidden = frozenset().union(*map(forbidden_by, levels))
    durability = Durability(history, evidence)
    loss = durability.finding()
    searches: dict[Outcome, list[str]] = {}
    if isinstance(evidence, Registers) and forbidden.isdisjoint(examples) and loss is None:
        findings, searches = _search_orders_of_writes(evidence, levels, budget)
        examples.update({finding.kind: finding for finding in findings})
    return Analysis(
        levels=levels,
        evidence=evidence,
        committed=committed,
        dependencies=sum(map(len, graph.edges[: len(transactions)])),
        examples={anomaly: examples[anomaly] for anomaly in _worst_first(examples)},
        forbidden=forbidden,
        unfinished=[cycle_name(*kind) for kind in cycles.unfinished],
        searches=searches,
        durability=durability,
        loss=loss,
    )


def _first_of_each_kind(anomalies: Iterable[Finding]) -> dict[str, Finding]:
    """Return the first finding of each kind, with the lines of all that have its kind."""
    first: dict[str, Finding] = {}
    lines: dict[str, set[int]] = {}
    for finding in anomalies:
        first.setdefault(finding.kind, finding)
        lines.setdefault(finding.kind, set()).add(finding.operations[-1])
    return {kind: replace(first[kind], instances=tuple(sorted(lines[kind]))) for kind in first}


def _search_orders_of_writes(
    registers: Registers, levels: Sequence[str], budget: int
) -> tuple[list[Finding], dict[Outcome, list[str]]]:
    """Search for each level that needs it. Return the findings, and the other levels by outcome."""
    findings: list[Finding] = []
    searches: dict[Outcome, list[str]] = {}
    for level in levels:
        shape, order = mildest_cycle(level)
        if shape >= Shape.G_SINGLE:
            found = search_versions(registers, shape, order, budget)
            if isinstance(found, Finding):
                findings.append(found)
            else:
                searches.setdefault(found, []).append(level)
    return findings, searches


def _worst_first(kinds: Iterable[str]) -> list[str]:
    """Sort the *kinds* of anomaly by how many levels they rule out."""
    return sorted(kinds, key=lambda kind: (-len(ruled_out_by([kind])), _KINDS.index(kind)))


def _explain(cycle: Cycle, evidence: Lists | Registers) -> Finding:
    """Return the finding for *cycle*, with the proof that its indefinite transactions committed."""
    if isinstance(evidence, Lists):
        cycle = evidence.shorten(cycle)
    finding = explain_cycle(cycle, evidence.justify)
    for edge in cycle:
        if not edge.source.ok:
            clause, witness = evidence.proof_of_commit(edge.source)
            assert witness is not None
            sentence = f"The outcome of {edge.source} was unknown, but {clause}."
            added = () if witness.line in finding.operations else (witness.line,)
            finding = replace(
                finding,
                operations=(*added, *finding.operations),
                explanation=(*finding.explanation, sentence),
            )
    return finding
