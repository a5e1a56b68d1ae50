"""Clients, which perform one operation at a time and report its outcome.

`request` has the types that all clients share. `target_client` calls the client of a `Target`.
"""

from jepsen_lite.support.former_names import former_names
from jepsen_lite.workload.clients.request import Client, Outcome, Request

__all__ = ["Client", "Outcome", "PinnedClient", "Request", "RoamingClient", "StreamingClient"]

_MOVED = "jepsen_lite.targets.huffleraft.clients"

__getattr__ = former_names(
    __name__,
    {
        "PinnedClient": f"{_MOVED}.pinned:PinnedClient",
        "RoamingClient": f"{_MOVED}.roaming:RoamingClient",
        "StreamingClient": f"{_MOVED}.streaming:StreamingClient",
        "Wish": "Request",
    },
)
