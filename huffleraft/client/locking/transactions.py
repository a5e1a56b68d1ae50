"""Transactions that take effect only while a lock is held."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from huffleraft.client.coordination_requests import transact
from huffleraft.client.locking.locks import Claim
from huffleraft.client.outcomes import ClusterGone, Transacted
from huffleraft.client.retries import Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import LockLost
from huffleraft.node.kv.limits import STEPS_MAX
from huffleraft.node.kv.transactions import (
    Compare,
    Delete,
    Done,
    End,
    Put,
    Step,
    Transaction,
    iter_parts,
)
from huffleraft.node.machine.ranges import Range


def guarded(
    state: ClientState,
    claim: Claim,
    then: Sequence[Step],
    when: Sequence[Compare],
    otherwise: Sequence[Step],
) -> Steps[Transacted]:
    """Run a transaction if *claim* still holds its lock. Otherwise raise LockLost.

    The lock is checked twice. First the client checks that the lock has not expired. Then the
    cluster evaluates conditions that the client adds to the transaction. A forked child skips the
    expiry check, because it cannot know whether its parent has renewed the lock.
    """
    if not (claim.is_held or (claim.is_inherited and not claim.is_over)):
        raise LockLost(claim.key, claim.number)
    inner = Transaction(tuple(when), tuple(then), tuple(otherwise))
    size = len(list(iter_parts(inner))) + 1
    inner = _keeping_lease(inner, claim)
    # Guard the transaction with two conditions. The first checks that this claim created the lock's
    # key. The second checks that the key is still attached to the claim's lease. If adding both
    # would exceed `STEPS_MAX`, add only the second, which is enough to exclude other holders.
    conditions = claim.conditions if size + 2 <= STEPS_MAX else claim.conditions[1:]
    try:
        done = yield from transact(state, [inner], conditions, [])
    except ClusterGone:
        claim.is_over = True
        raise LockLost(claim.key, claim.number) from None
    if not done.succeeded:
        claim.is_over = True
        raise LockLost(claim.key, claim.number)
    inside = done.steps[0]
    if _removes_lock(inner, inside, claim):
        claim.is_over = True
    return Transacted(
        succeeded=inside.succeeded is True,
        steps=inside.steps,
        index=done.index,
        replayed=done.replayed,
        attempts=done.attempts,
    )


def _keeping_lease(transaction: Transaction, claim: Claim) -> Transaction:
    """Return *transaction* with the lock's lease attached to every `Put` of the lock's key."""

    def convert(step: Step) -> Step:
        match step:
            case Put(key=claim.key):
                return replace(step, lease=claim.lease, ttl=None)
            case Transaction():
                return _keeping_lease(step, claim)
            case _:
                return step

    then, otherwise = map(convert, transaction.then), map(convert, transaction.otherwise)
    return Transaction(transaction.when, tuple(then), tuple(otherwise))


def _removes_lock(step: Step, done: Done, claim: Claim) -> bool:
    """Return whether *step* deleted the lock's key or ended its lease. *done* is its result."""
    match step:
        case Delete(keys=None):
            return step.key == claim.key
        case Delete(keys=Range() as keys):
            return keys.holds(claim.key)
        case End(lease=claim.lease, term=None, granted=None):
            return True
        case Transaction():
            branch = step.then if done.succeeded else step.otherwise
            return any(_removes_lock(*one, claim) for one in zip(branch, done.steps, strict=True))
        case _:
            return False
