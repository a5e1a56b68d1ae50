"""Searches for unsafe leases among `Replica`s whose timeouts differ, and change in restarts.

`member` runs one replica and records what it has promised, and `cluster` chooses what happens and
checks each lease read. See docs/verification/exhaustive-search.md.
"""
