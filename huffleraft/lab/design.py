"""What a server declares about itself, because the labs cannot observe it."""

from __future__ import annotations

from typing import NamedTuple


class Design(NamedTuple):
    """The choices in `lab.toml` that change what the labs may do, or may demand."""

    has_ordered_network: bool = False
    """Whether messages travel as they do over TCP. See `OrderedLinks`."""
    has_own_compaction: bool = False
    """Whether the server decides when to compact its log, and how much of it to keep."""


def design_of(server: object) -> Design:
    """Return the design that a program or a server class has declared, or else the usual one."""
    declared = getattr(server, "design", None)
    return declared if isinstance(declared, Design) else Design()
