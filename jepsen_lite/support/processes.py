"""List the processes of a Linux machine, without reading a file for each."""

import os


def process_inodes() -> dict[int, int]:
    """Return the inode of each process's directory in /proc. It changes when an id is reused."""
    with os.scandir("/proc") as entries:
        return {int(entry.name): entry.inode() for entry in entries if entry.name.isdigit()}
