"""Tell a process that we may not inspect from one that has nothing to show."""

from __future__ import annotations

from pathlib import Path
from typing import Final

HIDDEN: Final = "this machine does not let jepsen-lite inspect the nodes' processes"
HIDDEN_REMEDY: Final = (
    "run them as your own user, or run jepsen-lite as root with CAP_SYS_PTRACE "
    "(Docker: --cap-add SYS_PTRACE)"
)


def is_hidden(pid: int) -> bool:
    """Return whether /proc refuses to show the sockets, files and memory maps of *pid*.

    One permission guards all of these, and also the link to the program (see `proc(5)`).
    """
    try:
        Path(f"/proc/{pid}/exe").readlink()
    except OSError as error:
        return isinstance(error, PermissionError)
    return False
