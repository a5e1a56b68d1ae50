"""Deciding when to take a snapshot, and transferring snapshots between nodes."""
