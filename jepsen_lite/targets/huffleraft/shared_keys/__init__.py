"""The checker for the shared keys, on which clients use transactions, locks and watches.

The linearizability search in `checkers` handles one key at a time, so it cannot check multi-key
operations. This package needs no search, because watches report which log entry changed which keys.
Those reports give the order of all changes, and the checker verifies that every response is
consistent with that order.

Suggested reading order: `changes` (what the watches reported), `model` (the semantics of
transactions), `order` (checks operations against the order), `leases` (checks locks and lease
expiry).
"""

from jepsen_lite.targets.huffleraft.shared_keys.changes import Changes
from jepsen_lite.targets.huffleraft.shared_keys.leases import Leases
from jepsen_lite.targets.huffleraft.shared_keys.order import Order

__all__ = ["Changes", "Leases", "Order"]
