"""The `transactions`, `watches` and `leases` checks, which cover operations on the shared keys.

Runs that were recorded by older versions have no shared keys, and skip these checks.
"""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.checkers.evidence import how_often
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps, listed
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData
from jepsen_lite.targets.huffleraft.shared_keys import Changes, Leases, Order


def check_shared(run: RunData) -> tuple[Check, ...]:
    """Check that all transactions, watches and leases are consistent with a single order."""
    if run.shared is None:
        return ()
    changes = Changes(run.shared)
    order = Order(run.shared, changes)
    leases = Leases(run.shared, changes, order)
    placed = len(order.places)
    shortfalls = _too_few(
        run,
        "transactions",
        placed,
        "write or transaction could be checked",
        "writes and transactions could be checked",
    )
    if max(order.places.values(), default=0) > changes.reach:
        shortfalls.append(f"the watches did not cover all changes after index {changes.reach}")
    return (
        _check("transactions", order.faults, shortfalls, _describe_order(order)),
        _check(
            "watches",
            [*changes.faults, *order.unreported],
            _too_few(
                run,
                "watched_changes",
                changes.deliveries,
                "change was delivered to watches",
                "changes were delivered to watches",
            ),
            _describe_watches(changes),
        ),
        _check(
            "leases",
            leases.faults,
            _too_few(
                run,
                "renewals",
                leases.renewed,
                "lease renewal was acknowledged",
                "lease renewals were acknowledged",
            ),
            _describe_leases(leases),
        ),
    )


def _describe_order(order: Order) -> str:
    if not order.places and not order.refused:
        return "there were no writes or transactions on the shared keys to check"
    placed = counted(len(order.places), "write or transaction is", "writes and transactions are")
    return (
        f"{placed} consistent with the log order; "
        f"{counted(order.refused, 'transaction')} had conditions that did not hold"
    )


def _describe_watches(changes: Changes) -> str:
    if not changes.deliveries:
        return "there were no deliveries to watches to check"
    return (
        f"{counted(len(changes.by_index), 'change was', 'changes were')} delivered "
        f"{how_often(changes.deliveries)} in total; no watch missed a change or received one twice"
    )


def _describe_leases(leases: Leases) -> str:
    if not (leases.held or leases.renewed or leases.expired):
        return "there were no acquired locks, renewals or expired leases to check"
    return (
        f"locks were acquired {how_often(len(leases.held))} and leases were renewed "
        f"{how_often(leases.renewed)}; {counted(leases.expired, 'lease')} expired, and none early"
    )


def _too_few(run: RunData, name: str, found: int, singular: str, plural: str) -> list[str]:
    """Return `[message]` if *found* is below the minimum *name* in `Demands`, and else `[]`."""
    demanded = getattr(run.ending.demands, name, 0)
    if found >= demanded:
        return []
    return [f"only {counted(found, singular, plural)} (minimum {demanded})"]


def _check(name: str, faults: Sequence[str], shortfalls: Sequence[str], message: str) -> Check:
    if faults:
        return Check(name, Verdict.FALSE, listed(faults), {"wrong": list(faults[:100])})
    gaps = (Gap(GapCode.LOW_LOAD, name, shortfall) for shortfall in shortfalls)
    return check_with_gaps(name, gaps, message)
