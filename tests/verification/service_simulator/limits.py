"""Lowers the limits on buffers, sessions and long polls, so that short runs reach them."""

from huffleraft.client import long_polls
from huffleraft.http import change_streams
from huffleraft.http.limits import HttpSettings
from huffleraft.runtime.requests import admission
from huffleraft.runtime.snapshots import sender
from jepsen_lite.targets.huffleraft.simulation import sockets
from jepsen_lite.targets.huffleraft.small_limits import SMALL, counted, small_limits

_LIMITS = {
    # Tiny pages of the state hash cost much time here, and no client notices them.
    **{name: value for name, value in SMALL.items() if "frozen_state" not in name},
    "client.asynchronous.PAGE_KEYS_MAX": SMALL["kv.queries.PAGE_KEYS_MAX"],
    "client.synchronous.PAGE_KEYS_MAX": SMALL["kv.queries.PAGE_KEYS_MAX"],
    "client.pipelining._ALONE": 1,
    "client.pipelining._BATCH_BYTES": 800,
    "client.locking.queue.POLLING_WAITERS": 2,
    "http.limits.SLICE_BYTES": 300,
    "runtime.applier._BATCH_ENTRIES_MAX": 3,
    "runtime.peers.outgoing._PORTION": 2_000,
    "runtime.peers.outgoing._SLICE": 700,
    "runtime.requests.deadlines._SWEEP_MIN": 8,
    "runtime.requests.queue._FULL": 4,
}


_OF_SHORT_LINKS = {"machine.limits.SESSIONS_MAX": 48, "client.messages.CONNECTIONS": 6}
"""Reaching these costs a request many round trips, which on long links it does not have."""
_CHUNK_BYTES = 500


def limits_of(place, rng):
    """Return a context manager for the limits of *place*. Some last until the process exits."""
    streams = 3 if place.scarce_polls == "node" else 1_000
    polls = 4 if place.scarce_polls == "process" else 1_000
    settings = HttpSettings(streams=counted("long polls of a node", streams))
    allowed = counted("long polls of a process", polls)
    change_streams.HttpSettings = lambda: settings
    long_polls._long_polls_allowed = lambda: allowed
    admission._IN_FLIGHT_MIN = 1  # so that the fault `overload` can lower the other limit
    if place.round_trip < 0.01:  # with longer ones, such a small window would be too slow
        sender.CHUNK_BYTES = _CHUNK_BYTES
        sender.WINDOW_BYTES, sender.BUDGET_BYTES = 4 * _CHUNK_BYTES, 8 * _CHUNK_BYTES
    if not place.latency:  # on a long link, a small buffer would limit the bandwidth
        sockets.BUFFER_BYTES = rng.choice([2_000, sockets.BUFFER_BYTES])
    if not place.has_small_limits:
        return small_limits({})
    change_streams.MARK_SECONDS = rng.choice([0.2, change_streams.MARK_SECONDS])
    limits = _LIMITS | _OF_SHORT_LINKS | {"kv.history.HISTORY_BYTES": rng.choice([10_000, 1 << 20])}
    if place.verify_interval < 5 and rng.random() < 0.3:
        limits["machine.frozen_state.SLICE_ROWS"] = 60
    if place.round_trip > 0.05:
        for name in (*_OF_SHORT_LINKS, "machine.limits.ANSWER_BYTES_MAX"):  # it evicts sessions too
            del limits[name]
    return small_limits(limits)
