"""Conformance checks for your own storage, state machine, network or replicated class.

The checks generate examples with Hypothesis (`pip install huffleraft[testing]`) and run them on
anyio. A check that fails raises `NotConforming`, with the shortest example that breaks a
requirement. You can call them from any test runner, but not inside a running event loop:

    from huffleraft.testing import check_storage

    def test_my_storage():
        check_storage(MyDisk)  # each call of MyDisk() returns a new, empty disk

The requirements are documented in `huffleraft.ports`.
"""

from huffleraft.testing.kills import check_kills
from huffleraft.testing.machines import check_machine
from huffleraft.testing.networks import check_network
from huffleraft.testing.rows import check_rows
from huffleraft.testing.snapshots import check_snapshots
from huffleraft.testing.storages import check_storage
from huffleraft.testing.verdict import NotConforming

__all__ = [
    "NotConforming",
    "check_kills",
    "check_machine",
    "check_network",
    "check_rows",
    "check_snapshots",
    "check_storage",
]
