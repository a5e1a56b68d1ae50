"""The data of a `Replica`'s snapshots, their files and their transfers.

Read the modules in this order:

1. `snapshots` coordinates the others.
2. `uploads` and `downloads` are the two sides of a transfer. `readers` reads the data to send.
3. `snapshot_tasks` defines the work on files that the host does, and `file_store` keeps track of
   it. `saves` writes the host's own snapshots, and `drafts` is a file that is being written.
4. `file_names` and `leftovers` tell which files a crash left behind.
"""
