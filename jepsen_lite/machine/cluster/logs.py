"""Quote a node's log in a message. A log may be huge, so only its ends are read."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.command_process import FOREGROUND
from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.support.values import printable_lines

END_BYTES: Final = 16_384
"""How much is read from each end of a log."""

LINES: Final = 8
"""How many lines are shown from each end of a log. A usage text may follow the actual error."""

LINE_CHARACTERS: Final = 1_000
"""A longer line is shortened in the middle."""


def describe_start(cluster: BaseCluster, failing: Iterable[str] = ()) -> str:
    """Quote the log that best explains why *cluster* did not start.

    That is the log of a node that has exited, or else of one of the *failing* nodes. These
    come first if the target expects crashes.
    """
    ends = cluster.unexpected_ends
    exited = [end.node for end in ends]
    suspects = [*failing, *exited] if cluster.supervisor.is_active else [*exited, *failing]
    node = next(iter([*suspects, *cluster.nodes]))
    log = describe_log(node, cluster.run_folder / "nodes" / node / "log")
    # A command such as `docker run -d` starts a server that is not among its descendants.
    if any(end.returncode == 0 for end in ends) and not any(FOREGROUND in end.why for end in ends):
        return f"If the command only starts the server and returns, {FOREGROUND}.\n{log}"
    return log


def describe_log(node: str, path: Path) -> str:
    """Return both ends of the log of *node*, which is in *path*. The text is safe to print."""
    try:
        lines = _ends(path)
    except FileNotFoundError:
        lines = []
    if not lines:
        return f"The log of {node}, {path}, is empty."
    return "\n    ".join((f"The log of {node}, {path}, says:", *map(_shorten, lines)))


def _ends(path: Path) -> list[str]:
    """Return the first and the last lines of *path*, with a note on what is between them."""
    with path.open("rb") as log:
        size = os.fstat(log.fileno()).st_size
        if size > 2 * END_BYTES:
            head = _lines(log.read(END_BYTES))[:LINES]
            log.seek(size - END_BYTES)
            tail = _lines(log.read(END_BYTES))[-LINES:]
            return [*head, f"[the log has {size:,} bytes; its middle is omitted]", *tail]
        lines = _lines(log.read(size))
    if (omitted := len(lines) - 2 * LINES) > 1:
        lines[LINES:-LINES] = [f"[{omitted} more lines]"]
    return lines


def _lines(data: bytes) -> list[str]:
    return printable_lines("\n".join(data.decode("utf-8", "replace").splitlines())).splitlines()


def _shorten(line: str) -> str:
    half = LINE_CHARACTERS // 2
    return line if len(line) <= LINE_CHARACTERS else f"{line[:half]} [...] {line[-half:]}"
