"""The `transactions`, `watches` and `leases` checks, which cover operations on the shared keys.

Runs that were recorded by older versions have no shared keys, and skip these checks.
"""

from __future__ import annotations

from collections.abc import Sequence

from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps, listed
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
    shortfalls = _too_few(run, "transactions", placed, "writes and transactions could be checked")
    if max(order.places.values(), default=0) > changes.reach:
        shortfalls.append(f"the watches did not cover all changes after index {changes.reach}")
    return (
        _check(
            "transactions",
            order.faults,
            shortfalls,
            f"{placed} writes and transactions are consistent with the log order; "
            f"{order.refused} transactions had conditions that did not hold",
        ),
        _check(
            "watches",
            [*changes.faults, *order.unreported],
            _too_few(
                run, "watched_changes", changes.deliveries, "changes were delivered to watches"
            ),
            f"{len(changes.by_index)} changes were delivered {changes.deliveries} times in total; "
            "no watch missed a change or received one twice",
        ),
        _check(
            "leases",
            leases.faults,
            _too_few(run, "renewals", leases.renewed, "lease renewals were acknowledged"),
            f"locks were acquired {len(leases.held)} times and leases were renewed "
            f"{leases.renewed} times; {leases.expired} leases expired, none of them early",
        ),
    )


def _too_few(run: RunData, name: str, found: int, what: str) -> list[str]:
    """Return `[message]` if *found* is below the minimum *name* in `Demands`, and else `[]`."""
    demanded = getattr(run.ending.demands, name, 0)
    return [f"only {found} {what} (minimum {demanded})"] if found < demanded else []


def _check(name: str, faults: Sequence[str], shortfalls: Sequence[str], message: str) -> Check:
    if faults:
        return Check(name, Verdict.FALSE, listed(faults), {"wrong": list(faults[:100])})
    gaps = (Gap(GapCode.LOW_LOAD, name, shortfall) for shortfall in shortfalls)
    return check_with_gaps(name, gaps, message)
