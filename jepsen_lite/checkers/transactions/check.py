"""Check a history of transactions against isolation levels, and for lost writes."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from jepsen_lite.checkers.evidence import as_sentences
from jepsen_lite.checkers.transactions.cases import search_versions
from jepsen_lite.checkers.transactions.cycles import Cycle, find_cycles
from jepsen_lite.checkers.transactions.durability import Durability
from jepsen_lite.checkers.transactions.findings import ANOMALIES, explain_cycle
from jepsen_lite.checkers.transactions.graph import Graph, Order, Shape
from jepsen_lite.checkers.transactions.levels import (
    DEFAULT_LEVEL,
    LEVELS,
    WELL_KNOWN,
    cycle_name,
    forbidden_by,
    levels_named,
    mildest_cycle,
    ruled_out_by,
    weakest,
)
from jepsen_lite.checkers.transactions.limits import limits_of
from jepsen_lite.checkers.transactions.list_anomalies import list_anomalies
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.registers import Registers
from jepsen_lite.checkers.transactions.transaction import parse_transactions
from jepsen_lite.checkers.transactions.version_order import Outcome
from jepsen_lite.history import History
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import CannotCheck, Check, Finding, Verdict
from jepsen_lite.support.values import join_names

BUDGET: Final = 1_000_000
"""The number of edges that the search for each kind of cycle may follow, by default."""

_KINDS: Final = (*ANOMALIES, *(cycle_name(shape, order) for order in Order for shape in Shape))


def check_list_append(
    history: History, *, consistency: str = DEFAULT_LEVEL, budget: int = BUDGET
) -> Check:
    """Check transactions on lists against *consistency*, a comma-separated list of levels."""
    levels = levels_named(consistency)
    lists = Lists(parse_transactions(history, lists=True))
    return _check(history, lists, list_anomalies(lists), levels, budget)


def check_rw_register(
    history: History, *, consistency: str = DEFAULT_LEVEL, budget: int = BUDGET
) -> Check:
    """Check transactions on registers against *consistency*, a comma-separated list of levels."""
    levels = levels_named(consistency)
    registers = Registers(parse_transactions(history, lists=False), _order(levels))
    return _check(history, registers, registers.anomalies(), levels, budget)


def _order(levels: Iterable[str]) -> Order:
    """Return the strongest order that any of *levels* keeps."""
    return max(LEVELS[level].order for level in levels)


def _check(
    history: History,
    evidence: Lists | Registers,
    anomalies: Iterable[Finding],
    levels: Sequence[str],
    budget: int,
) -> Check:
    """Add the cycles in *evidence* to the other *anomalies*, and reach a verdict."""
    if budget < 0:
        raise CannotCheck(f"the budget must not be negative, but it is {budget}")
    examples: dict[str, Finding] = {}
    culprits: dict[str, set[int]] = {}
    for finding in anomalies:
        examples.setdefault(finding.kind, finding)
        culprits.setdefault(finding.kind, set()).add(finding.operations[-1])
    for anomaly, lines in culprits.items():
        examples[anomaly] = replace(examples[anomaly], instances=tuple(sorted(lines)))

    transactions = evidence.transactions
    committed = [one for one in transactions if one in evidence.committed]
    graph = Graph(transactions)
    evidence.add_dependencies(graph)
    graph.add_order(committed, _order(levels))
    cycles = find_cycles(graph, _order(levels), budget)
    for kind, cycle in cycles.found.items():
        examples[cycle_name(*kind)] = _explain(cycle, evidence)
    unfinished = [cycle_name(*kind) for kind in cycles.unfinished]
    forbidden = frozenset().union(*map(forbidden_by, levels))
    durability = Durability(history, evidence)
    loss = durability.finding()
    searches: dict[Outcome, list[str]] = {}
    if isinstance(evidence, Registers) and forbidden.isdisjoint(examples) and loss is None:
        for level in levels:
            shape, order = mildest_cycle(level)
            if shape >= Shape.G_SINGLE:
                found = search_versions(evidence, shape, order, budget)
                if isinstance(found, Finding):
                    examples[found.kind] = found
                else:
                    searches.setdefault(found, []).append(level)
    limits = list(limits_of(evidence, levels))
    if Outcome.PARTIAL in searches:
        reason = (
            "not every order of the writes could be searched, so a violation of "
            f"{join_names(searches[Outcome.PARTIAL], 'and')} may remain"
        )
        remedy = "use list-append, which needs no such search"
        limits.append(Gap(GapCode.METHOD_LIMIT, "other orders of the writes", reason, remedy))

    # The worst anomaly is the one that rules out the most levels.
    kinds = sorted(examples, key=lambda kind: (-len(ruled_out_by([kind])), _KINDS.index(kind)))
    findings = tuple(examples[kind] for kind in kinds if kind in forbidden)
    ruled_out = ruled_out_by(kinds)
    named = [
        *weakest([level for level in ruled_out if level in WELL_KNOWN]),
        "every stronger level",
    ]
    has = f"It has {join_names(kinds, 'and')}, so it rules out {join_names(named, 'and')}."
    wanted = join_names(levels, "and")
    if findings:
        verdict = Verdict.FALSE
        violated = join_names([level for level in levels if level in ruled_out], "and")
        message = f"The history violates {violated}. {has}"
    elif _g_single_is_open(unfinished, kinds, forbidden):
        verdict = Verdict.UNKNOWN
        message = f"The search for G-single, which {wanted} forbids, ran out of its budget."
    elif Outcome.EXHAUSTED in searches:
        verdict = Verdict.UNKNOWN
        message = (
            f"The search for an order of the writes that satisfies "
            f"{join_names(searches[Outcome.EXHAUSTED], 'and')} ran out of its budget; "
            "raise --budget."
        )
    elif doubt := durability.doubt():
        verdict, message = Verdict.UNKNOWN, doubt
    else:
        verdict = Verdict.TRUE
        limits += durability.limits()
        message = f"This history of {len(committed):,} committed transactions satisfies {wanted}."
        if limits:
            message = " ".join(
                (f"{message[:-1]}, as far as the checker can see.", *as_sentences(limits))
            )
        if kinds:
            message += f" {has}"
    details = {
        "consistency": list(levels),
        "transactions": len(transactions),
        "committed": len(committed),
        "reads": sum(not step.writes for one in committed for step in one.steps),
        "writes": sum(step.writes for one in committed for step in one.steps),
        "dependencies": sum(map(len, graph.edges[: len(transactions)])),
        "anomalies": kinds,
        "not": weakest(ruled_out),
        "ruled_out": ruled_out,
        "allowed": [examples[kind].to_json() for kind in kinds if kind not in forbidden],
        "unfinished": unfinished,
        "incomplete": as_sentences(limits),
    }
    name = "list-append" if isinstance(evidence, Lists) else "rw-register"
    gaps = tuple(limits) if verdict is Verdict.TRUE else ()
    result = _with_loss(Check(name, verdict, message, details, findings, gaps), loss)
    return replace(result, missing=durability.missing)


def _with_loss(isolation: Check, loss: Finding | None) -> Check:
    """Add the finding *loss*, if there is one, to the check of *isolation*."""
    if loss is None:
        return isolation
    message = f"{loss.message} {isolation.message}" if isolation.findings else loss.message
    details = {**isolation.details, "incomplete": []}
    return Check(isolation.name, Verdict.FALSE, message, details, (loss, *isolation.findings))


def _g_single_is_open(
    unfinished: Collection[str], found: Collection[str], forbidden: Collection[str]
) -> bool:
    """Return whether the verdict depends on a search that ran out of budget.

    G-single is the only kind of cycle that the budget can hide, and only behind G-nonadjacent.
    """
    return "G-single" in forbidden and "G-single" in unfinished and "G-nonadjacent" in found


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
