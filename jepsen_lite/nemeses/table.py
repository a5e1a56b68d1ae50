"""`FaultTable`, which describes kinds of fault and selects them by the names of `--faults`."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from enum import Enum
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Final

from jepsen_lite.outcome.gaps import Gap, GapCode

if TYPE_CHECKING:
    from jepsen_lite.nemeses.kinds import Kind

ALL: Final = "all"
EVERYTHING: Final = "everything"
NONE: Final = "none"

_FORMER_NAMES: Final = {"delay": "slow"}

_RISKS: Final = {"power-loss": "a missing fsync goes unnoticed"}
"""What a run misses without a group, where that may surprise the user."""


class Need(Enum):
    """What a fault needs of the machine, the network or the target. The manual shows the value."""

    DISKS = "FUSE or ptrace"
    FUSE = "FUSE"
    CLOCKS = "libfaketime"
    CUTS = "links that can be cut"
    CONNECTIONS = "TCP connections"
    PROXY = "`--network proxy`"
    PACKET_LOSS = "`--network namespaces`"
    LEADER = "`leader()`"
    MEMBER_HOOKS = "`add_member()` and `remove_member()`"


class Nodes(Enum):
    """The nodes on which a fault works."""

    ANY = "any"
    REAL = "real"
    SIMULATED = "simulated"


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """The properties of the kind of fault *name*.

    - *source* is the `Kind`, or its place as `module:NAME`, from which it is imported when needed.
    - *description* is a sentence for the manual.
    - *groups* are the other names that select it, and *in_all* says whether `all` does.
    - *least_nodes*, *needs* and *works_on* say which runs can inject it.
    - *without_leader* replaces *source* for a target that does not define `leader()`.
    - *for_roles* puts it into `all` for a target that has roles.
    - *for_elections* takes it out of `all` if those roles hold no elections.
    - *only_by_name* keeps it out of `everything` too.
    - *variant_of* names a kind that covers about the same ground. If *is_synonym* is true, the two
      are identical, so `everything` leaves this one out.
    """

    name: str
    source: Kind | str
    description: str
    groups: tuple[str, ...]
    in_all: bool
    least_nodes: int
    needs: tuple[Need, ...]
    works_on: Nodes
    without_leader: str | None = None
    for_roles: bool = False
    for_elections: bool = False
    only_by_name: bool = False
    variant_of: str | None = None
    is_synonym: bool = False

    @property
    def kind(self) -> Kind:
        """The code that injects the fault."""
        kind: Kind = resolve_name(self.source) if isinstance(self.source, str) else self.source
        return kind

    def too_few_nodes(self, size: int) -> Gap | None:
        """Return a gap if a cluster of *size* nodes is too small for the fault."""
        if size >= self.least_nodes:
            return None
        return Gap(
            GapCode.NOT_APPLICABLE, self.name, f"that needs at least {self.least_nodes} nodes"
        )


class FaultTable:
    """The *rows* of the faults that a run knows. A seed's schedule depends on their order."""

    def __init__(self, *rows: Row) -> None:
        self._rows = {row.name: row for row in rows}
        assert len(self._rows) == len(rows), "each kind has one row"

    def __iter__(self) -> Iterator[Row]:
        return iter(self._rows.values())

    def __getitem__(self, name: str) -> Row:
        return self._rows[name]

    def groups(self) -> dict[str, tuple[Row, ...]]:
        """Return the rows of each group."""
        return {
            group: tuple(row for row in self if group in (row.name, *row.groups))
            for group in dict.fromkeys(group for row in self for group in row.groups)
        }

    def names(self) -> dict[str, tuple[Row, ...]]:
        """Return every name that `--faults` accepts, with the rows that it selects."""
        names = self.groups()
        for row in self:
            names.setdefault(row.name, (row,))
        everything = (row for row in self if not (row.is_synonym or row.only_by_name))
        names.setdefault(EVERYTHING, tuple(everything))
        return names | {ALL: tuple(row for row in self if row.in_all), NONE: ()}

    def kinds(self, names: Iterable[str]) -> tuple[Kind, ...]:
        """Return the kinds that *names* select. Raise `ValueError` for an unknown name."""
        known = self.names()
        chosen: set[str] = set()
        for given in names:
            name = given if given in known else _FORMER_NAMES.get(given)
            if name is None:
                raise ValueError(f"unknown fault {given!r}; choose from {', '.join(known)}")
            chosen.update(row.name for row in known[name])
        return tuple(row.kind for row in self if row.name in chosen)

    def without_leader(self) -> FaultTable:
        """Return the table for a target that does not define `leader()`."""
        rows = (row for row in self if Need.LEADER not in row.needs)
        return FaultTable(*(replace(row, source=row.without_leader or row.source) for row in rows))

    def extended(self, *new_rows: Row) -> FaultTable:
        """Return the table with each of *new_rows* at the end of its group, or of the table."""
        rows = list(self)
        for new in new_rows:
            ends = (end for end, row in enumerate(rows, 1) if set(row.groups) & set(new.groups))
            rows.insert(max(ends, default=len(rows)), new)
        return FaultTable(*rows)

    def grouped(self, gaps: Iterable[Gap]) -> tuple[Gap, ...]:
        """Return the *gaps* of kinds, with a single gap for a group whose kinds all share it."""
        subjects: dict[Gap, list[str]] = {}
        for gap in gaps:
            subjects.setdefault(replace(gap, subject=""), []).append(gap.subject)
        return tuple(
            _with_risk(replace(gap, subject=name))
            for gap, names in subjects.items()
            for name in self.shortened(names)
        )

    def shortened(self, names: Collection[str]) -> tuple[str, ...]:
        """Return the kinds *names*, with the name of a group in place of all its kinds."""
        largest_group: dict[str, str] = {}
        for group, rows in sorted(self.groups().items(), key=lambda item: len(item[1])):
            if all(row.name in names for row in rows):
                largest_group |= {row.name: group for row in rows}
        return tuple(dict.fromkeys(largest_group.get(name, name) for name in names))


def not_selected(name: str) -> Gap:
    """Return the gap for the kind *name*, which `--faults` did not select."""
    return Gap(GapCode.NOT_SELECTED, name, remedy=f"use --faults {EVERYTHING}")


def _with_risk(gap: Gap) -> Gap:
    if gap.subject in _RISKS and gap.code in {GapCode.NOT_SELECTED, GapCode.MACHINE_CANNOT}:
        return replace(gap, reason=f"{gap.reason}, so {_RISKS[gap.subject]}")
    return gap
