"""Lowers the limits on buffers, sessions and long polls, so that short runs reach them."""

from huffleraft.node.http import change_streams
from jepsen_lite.targets.huffleraft.simulation import sockets
from tests.support.small_limits import SMALL, counted, small_limits
from tests.verification.service_simulator import internals

_LIMITS = {
    # Tiny pages of the state hash cost much time here, and no client notices them.
    # The workloads' transactions would not fit the small limits on a whole transaction.
    **{
        name: value
        for name, value in SMALL.items()
        if "frozen_state" not in name and "TRANSACTION_" not in name
    },
    "client.asynchronous.PAGE_KEYS_MAX": SMALL["node.kv.queries.PAGE_KEYS_MAX"],
    "client.synchronous.PAGE_KEYS_MAX": SMALL["node.kv.queries.PAGE_KEYS_MAX"],
    "client.pipelining._ALONE": 1,
    "client.pipelining._BATCH_BYTES": 800,
    "client.locking.queue.POLLING_WAITERS": 2,
    "node.http.limits.SLICE_BYTES": 300,
    "node.runtime.applier._BATCH_ENTRIES_MAX": 3,
    "node.runtime.peers.connection._PORTION": 2_000,
    "node.runtime.peers.connection._SLICE": 700,
    "node.runtime.requests.deadlines._SWEEP_MIN": 8,
    "node.runtime.requests.queue._FULL": 4,
}


SESSIONS_MAX = 48
_OF_SHORT_LINKS = {
    "node.machine.limits.SESSIONS_MAX": SESSIONS_MAX,
    "client.messages.CONNECTIONS": 6,
}
"""Reaching these costs a request many round trips, which on long links it does not have."""


def limits_of(environment, rng):
    """Return a context manager for the limits. Some of them last until the process exits."""
    streams = 3 if environment.scarce_polls == "node" else 1_000
    polls = 4 if environment.scarce_polls == "process" else 1_000
    internals.limit_long_polls(
        counted("long polls of a node", streams), counted("long polls of a process", polls)
    )
    internals.allow_tiny_admission()  # for the fault `overload`
    if not environment.latency:  # on a long link, a small buffer would limit the bandwidth
        internals.set_socket_buffers(rng.choice([2_000, sockets.BUFFER_BYTES]))
    if environment.part_bytes:
        internals.set_part_bytes(environment.part_bytes)
    if not environment.has_small_limits:
        return small_limits({})
    internals.set_rows_of_tables(cached=3, unflushed=24)
    internals.set_stream_marks(rng.choice([0.2, change_streams.MARK_SECONDS]))
    limits = (
        _LIMITS | _OF_SHORT_LINKS | {"node.kv.history.HISTORY_BYTES": rng.choice([10_000, 1 << 20])}
    )
    if environment.verify_interval < 5 and rng.random() < 0.3:
        limits["node.machine.frozen_state.SLICE_ROWS"] = 60
    if environment.round_trip > 0.05:
        for name in (
            *_OF_SHORT_LINKS,
            "node.machine.limits.ANSWER_BYTES_MAX",
        ):  # it evicts sessions too
            del limits[name]
    return small_limits(limits)
