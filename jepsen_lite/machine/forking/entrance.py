"""Give a running process the disk of a node, as `Disks.wrap` does for a command."""

from __future__ import annotations

import os
from contextlib import ExitStack
from pathlib import Path

from jepsen_lite.machine.disks.values import Entrance
from jepsen_lite.machine.namespaces.privileges import call_libc
from jepsen_lite.machine.tracing.tracee import be_traced


def enter(disk: Entrance) -> None:
    """Do what its prefix does, but keep the working directory. No thread may have started."""
    words = [os.fsdecode(word) for word in disk.prefix]
    if disk.is_traced:
        *_, tracer, address, _directory = words
        be_traced(int(tracer), address)
        return
    options = dict(word.split("=", 1) for word in words[1:] if "=" in word)
    # The user namespace grants the right to enter the others.
    paths = [Path(options[name]) for name in sorted(options, key=lambda name: name != "--user")]
    here = Path.cwd()
    with ExitStack() as stack:
        for namespace in [stack.enter_context(path.open("rb")) for path in paths]:
            call_libc("setns", namespace.fileno(), 0)
    os.chdir(here)
