"""Check a history of transactions against isolation levels, and for lost writes."""

from collections.abc import Iterable, Sequence
from typing import Final

from jepsen_lite.checkers.transactions.analysis import analyze
from jepsen_lite.checkers.transactions.conclusion import conclude_analysis
from jepsen_lite.checkers.transactions.levels import DEFAULT_LEVEL, levels_named, strongest_order
from jepsen_lite.checkers.transactions.list_anomalies import list_anomalies
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.registers import Registers
from jepsen_lite.checkers.transactions.transaction import parse_transactions
from jepsen_lite.history import History
from jepsen_lite.outcome.verdict import CannotCheck, Check, Finding

BUDGET: Final = 1_000_000
"""The number of edges that the search for each kind of cycle may follow, by default."""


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
    registers = Registers(parse_transactions(history, lists=False), strongest_order(levels))
    return _check(history, registers, registers.anomalies(), levels, budget)


def _check(
    history: History,
    evidence: Lists | Registers,
    anomalies: Iterable[Finding],
    levels: Sequence[str],
    budget: int,
) -> Check:
    """Search *evidence* for more than the known *anomalies*, and reach a verdict."""
    if budget < 0:
        raise CannotCheck(f"the budget must not be negative, but it is {budget}")
    return conclude_analysis(
        analyze(history, evidence, anomalies, levels, budget), history.operations
    )
