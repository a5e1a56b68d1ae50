"""Conformance checks for a replicated class, and for the parts of a node.

The checks generate examples with Hypothesis (`pip install hypothesis`) and run them on
anyio. A check that fails raises `NotConforming`, with the shortest example that breaks a
requirement. You can call them from any test runner, but not inside a running event loop:

    from huffleraft.testing import check_machine

    def test_my_class():
        check_machine(Counter)

The other checks test implementations of the protocols in `huffleraft.ports`. They are kept for
compatibility, but no public call opens a node on such an implementation. They cannot simulate a
power failure: a storage that never syncs survives `kill -9`, so it passes them.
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
