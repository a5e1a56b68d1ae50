"""Snapshots of the rows and sessions, kept in files next to the database or in memory.

The core's `Snapshot` holds only metadata: an index, a term and a configuration. This package
handles the snapshot's data. The code calls this data a *copy* (see `ports.SnapshotCopy`).

- `format` defines the bytes of the data, and `files` manages the folder that holds it.
- `outgoing` writes snapshots for peers and backups.
- `frozen` reads the state at one index while flushes go on, with the old records in `saved`.
- `incoming` receives and verifies a snapshot from a peer, and `restore` installs it.
- `early_rows` gives `restore` a head start while the snapshot is arriving.
- `store` runs these operations in small steps in the writer thread.
- `memory` provides the same operations without files.
"""
