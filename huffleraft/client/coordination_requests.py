"""The requests that locks and watches are built on: transactions, lease renewals and polls."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from urllib.parse import quote

import msgspec

from huffleraft.client import long_polls
from huffleraft.client.arguments import check_steps
from huffleraft.client.known_cluster import KnownCluster
from huffleraft.client.messages import Request
from huffleraft.client.outcomes import ClusterGone, Transacted
from huffleraft.client.retries import Operation, Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import HistoryGone, TransactionRefused
from huffleraft.node import wire
from huffleraft.node.kv.changes import Change
from huffleraft.node.kv.limits import check_key
from huffleraft.node.kv.transactions import (
    Compare,
    Done,
    Get,
    Grant,
    Step,
    Transaction,
    iter_parts,
    named_leases,
)


def transact(
    state: ClientState,
    then: Sequence[Step],
    when: Sequence[Compare],
    otherwise: Sequence[Step],
    *,
    idempotent: bool = False,
    max_seconds: float = math.inf,
    is_background: bool = False,
) -> Steps[Transacted]:
    """Run a transaction.

    If all conditions in *when* hold, the steps in *then* are run. If not, the steps in *otherwise*
    are run.

    Give up after *max_seconds*. If *idempotent* is true, the transaction is safe to apply twice, so
    it is sent and retried without a session.

    Raises ClusterGone if the transaction uses a lease of a cluster that has been replaced.
    """
    transaction = Transaction(tuple(when), tuple(then), tuple(otherwise))
    check_steps(transaction)
    parts = list(iter_parts(transaction))
    cluster = _cluster_of(state, transaction, parts)
    operation = Operation("transaction", state, max_seconds, cluster, is_background=is_background)
    request = Request("POST", wire.TRANSACTIONS, body=msgspec.json.encode(transaction))
    # Send a read-only transaction without a session. It is safe to repeat, and a session would make
    # the cluster store its result, which can be as large as 1 MiB.
    only_reads = all(isinstance(one, Compare | Get | Transaction) for one in parts)
    send = operation.read if only_reads or idempotent else operation.write
    response = yield from send(request, (TransactionRefused.code,))
    if response.attempt.code is not None:
        refusal = operation.document(response, wire.Refused)
        raise TransactionRefused(refusal.fault, refusal.why)
    ran = operation.document(response, wire.Transacted)
    for lease in _granted(ran.steps):
        state.leases.note(lease, operation.cluster)
    if any(isinstance(one, Get) for one in parts):
        state.indexes.note(ran.index, operation.cluster)
    return Transacted(
        succeeded=ran.succeeded,
        steps=ran.steps,
        index=ran.index,
        replayed=response.replayed,
        attempts=operation.attempts,
    )


def transact_or_refuse(
    state: ClientState, then: Sequence[Step], when: Sequence[Compare], otherwise: Sequence[Step]
) -> Steps[Transacted]:
    """Like `transact`, but treat a lease of a former cluster as one that has ended."""
    try:
        return (yield from transact(state, then, when, otherwise))
    except ClusterGone:
        raise _foreign_lease() from None


def _cluster_of(
    state: ClientState, transaction: Transaction, parts: Iterable[Compare | Step]
) -> KnownCluster | None:
    """Return the cluster of the leases that *transaction* uses and does not grant, if known."""
    if not (used := set(named_leases(transaction))):
        return None
    used -= {one.lease for one in parts if isinstance(one, Grant)}
    clusters = set(map(state.leases.cluster_of, used)) - {None}
    if len(clusters) > 1:
        raise _foreign_lease()
    return next(iter(clusters), None)


def _foreign_lease() -> TransactionRefused:
    why = "it uses a lease of another cluster, which was replaced or has gone back; grant a new one"
    return TransactionRefused("lease-unknown", why)


def _granted(results: Iterable[Done]) -> Iterator[int]:
    """Yield the leases that the *results* of a transaction's steps report."""
    for done in results:
        if done.lease:
            yield done.lease
        yield from _granted(done.steps)


def renew(
    state: ClientState, lease: int, max_seconds: float = math.inf, *, is_background: bool = False
) -> Steps[float | None]:
    """Restart the TTL of *lease*, and return the TTL in seconds, or None if the lease has ended.

    Gives up after *max_seconds* or `Patience.total`, whichever is shorter. Raises ClusterGone if
    the lease is of a former cluster.
    """
    name, cluster = f"renew lease {lease}", state.leases.cluster_of(lease)
    operation = Operation(name, state, max_seconds, cluster, is_background=is_background)
    request = Request("POST", f"{wire.LEASE}{lease}")
    response = yield from operation.read(request, ("lease-over",), pace="urgent")
    if response.attempt.code is not None:
        return None
    state.leases.note(lease, operation.cluster)
    return operation.document(response, wire.TimeLeft).seconds


def renew_or_end(state: ClientState, lease: int) -> Steps[float | None]:
    """Like `renew`, but treat a lease of a former cluster as one that has ended."""
    try:
        return (yield from renew(state, lease))
    except ClusterGone:
        return None


def changes(
    state: ClientState, key: str | None, prefix: str, after: int, max_seconds: float = math.inf
) -> Steps[tuple[tuple[Change, ...], int]]:
    """Poll once for changes to *key*, or to the keys under *prefix*, after the index *after*.

    Return the changes (possibly none) and the index to pass as *after* in the next poll. Raises
    HistoryGone if the node has already discarded some of those changes.
    """
    found, index, _operation = yield from poll_changes(state, key, prefix, after, max_seconds)
    return found, index


def poll_changes(
    state: ClientState,
    key: str | None,
    prefix: str,
    after: int,
    max_seconds: float = math.inf,
    *,
    may_pause: bool = True,
    cluster: KnownCluster | None = None,
) -> Steps[tuple[tuple[Change, ...], int, Operation]]:
    """Like `changes`, but also return the finished operation.

    Raises ClusterGone if *cluster* has been replaced.
    """
    if key is not None:
        check_key(key)
        query = f"key={quote(key, safe='')}"
    else:
        query = f"prefix={quote(prefix, safe='')}"
    request = Request("GET", wire.WATCH, f"{query}&after_index={after}")
    operation, response = yield from long_polls.poll(
        state,
        "watch",
        request,
        (HistoryGone.code,),
        max_seconds,
        may_pause=may_pause,
        cluster=cluster,
    )
    if response.attempt.code is not None:
        raise HistoryGone(after + 1, response.problem.get("first", 0))
    document = operation.document(response, wire.Changes)
    return document.changes, document.index, operation
