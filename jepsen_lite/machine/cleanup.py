"""Clean up after runs that do not exit cleanly."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from jepsen_lite.machine.cluster.family import remove_tag
from jepsen_lite.machine.cluster.leftovers import clean_all
from jepsen_lite.support import folders

_pipes: set[IO[bytes]] = set()
"""This process's ends of the watchdogs' pipes."""


def kill_leftovers(runs: Path) -> bool:
    """Kill the processes left over from earlier runs, and return whether there were any.

    This covers the run folders in *runs*, and all temporary run folders. For each affected run,
    print what was killed and delete its secrets.
    """
    killed = clean_all([*folders.run_folders(runs), *folders.temporary_folders()])
    for folder, processes in killed.items():
        names = ", ".join(f"{process.name} (process {process.pid})" for process in processes)
        print(f"killed leftover processes of the run in {folder}: {names}")
        folders.remove_secrets(folder)
    return bool(killed)


@contextmanager
def watchdog(folder: Path) -> Iterator[None]:
    """Kill the processes of the run in *folder* if this process dies during the `with` block.

    A shell in a session of its own reads a pipe from this process, and calls `clean_after` if that
    closes. The run's mounts and namespaces end with its processes.
    """
    code = f"import sys; sys.path[:] = {list(map(str, sys.path))!a}; import {__name__} as cleanup"
    command = [sys.executable, "-c", f"{code}; cleanup.clean_after(sys.argv[1])"]
    with subprocess.Popen(
        ["/bin/sh", "-c", 'read -r line || exec "$@"', "sh", *command, folder.absolute()],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        bufsize=0,
        start_new_session=True,
    ) as shell:
        assert shell.stdin is not None, "it is a pipe"
        try:
            _pipes.add(shell.stdin)
            remove_tag(shell.pid)  # The watchdog of a run in another thread would kill it.
            yield
        finally:
            shell.kill()
            _pipes.discard(shell.stdin)


def clean_after(folder: str) -> None:
    """Do what the harness of the run in *folder* can no longer do."""
    clean_all([Path(folder)])
    folders.remove_secrets(Path(folder))


def _close_pipes() -> None:
    """Keep a forked child, which may outlive its parent, from holding the pipes open."""
    while _pipes:
        _pipes.pop().close()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_close_pipes)
