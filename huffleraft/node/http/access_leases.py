"""Stops a caller from using a lease that has keys outside the caller's allowed prefix.

Suppose that Alice is limited to `a/`, and that Bob is limited to `b/` and has a lease on `b/x`. By
renewing that lease, Alice could keep Bob's key alive. By attaching `a/y` to it, she could lock Bob
out of his own lease, since the lease would then have a key outside his prefix.

Revoking a lease (the transaction step `End`) is not checked here, because the state machine checks
the prefix when it applies that step.
"""

from __future__ import annotations

from huffleraft.errors import Forbidden
from huffleraft.node.kv.transactions import Acquire, Put, Transaction, check_transaction, iter_parts
from huffleraft.node.service.coordination import Coordination


async def require_leases_within(
    api: Coordination,
    leases: int | Transaction,
    prefix: str,
    seconds: float | None,
) -> None:
    """Raise Forbidden if a lease has a key or a lock that does not start with *prefix*.

    *leases* is either one lease id or a transaction. A transaction can attach keys and locks to
    leases, and this function checks each of those leases.

    If *prefix* is empty, there is nothing to check. Otherwise this function reads from the store,
    with a timeout of *seconds*, and can fail like any other read.
    """
    if not prefix:
        return
    ids = (leases,) if isinstance(leases, int) else _attached_to(leases)
    if ids and (lease := await api.lease_outside(ids, prefix, timeout=seconds)):
        raise Forbidden(f"lease {lease} has a key or a lock that does not start with {prefix!r}")


def _attached_to(transaction: Transaction) -> tuple[int, ...]:
    check_transaction(transaction)  # this also limits how many leases there are to check
    steps = (step for step in iter_parts(transaction) if isinstance(step, Put | Acquire))
    return tuple(sorted({step.lease for step in steps if step.lease}))
