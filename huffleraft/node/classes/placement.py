"""Where the commands of a class run: once on the leader, or on every node."""

from __future__ import annotations

from typing import Final

from huffleraft.errors import ConfigurationInvalid
from huffleraft.shipped import page_path

LEADER: Final = "leader"
EVERY_NODE: Final = "every-node"

_LARGE_BYTES: Final = 256_000
"""A class with larger attributes must choose where its commands run, before an upgrade moves them.

The cost of saving them on the leader has not been measured yet, so their size stands for it.
"""


def choice_of(kind: type) -> str | None:
    """Return the `__runs_on__` of the class *kind*, if it has one. Raises ConfigurationInvalid."""
    choice = getattr(kind, "__runs_on__", None)
    if choice not in (None, LEADER, EVERY_NODE):
        raise ConfigurationInvalid(
            f'{kind.__name__}.__runs_on__ must be "{LEADER}" or "{EVERY_NODE}", not {choice!r}'
        )
    return choice


def advice_on_size(name: str, choice: str | None, size: int) -> str | None:
    """Return what to do if the class *name* has made no *choice*, despite this *size*."""
    if choice is not None or size <= _LARGE_BYTES:
        return None
    return advice_on_cost(name, f"{size // 1000:,} kB")


def advice_on_cost(name: str, cost: str) -> str:
    """Return what to do about the attributes of the class *name*, which take this *cost*."""
    return (
        f"the attributes of {name} take {cost}, and at cluster version 9 the leader "
        f'encodes all of them for each batch of commands; set __runs_on__ = "{LEADER}" in the '
        f'class to accept that or to move them into a Table, or "{EVERY_NODE}" if its commands are '
        f"deterministic; see {page_path('embed/replicated-class.md')}"
    )
