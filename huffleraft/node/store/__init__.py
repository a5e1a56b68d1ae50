"""Stores a node's log, vote and state machine rows durably in one SQLite database.

Real nodes use the store in `sqlite`. Tests and simulations use the equivalent store in `memory`.
The other modules fall into four groups:

- The data directory: `directory` (file names and locking), `identity` (which node owns the
  directory), `file_guard` (which notices if the files are taken away) and `os_errors`.
- The database: `database` (the connection), `schema`, `metadata`, `raft_log`, `keyspace` and
  `deferred` (the tables), `flushed_rows` (which combines the last two), `group_commit`,
  `disk_use`, `writer` (the thread that runs all database calls), and `maintenance` (which runs
  `checkpoint`, `vacuum` and other work between those calls).
- Verification at startup: `recovery`, `wal`, `integrity`, and `pairing` with its `stamp`.
  `inspection` runs the same checks without starting a node.
- Snapshots: the `snapshots` package creates, receives and installs them. `backup` and
  `snapshot_file` read the files that contain snapshots.

In this package, "WAL" means SQLite's write-ahead log, which is unrelated to the Raft log.
"""
