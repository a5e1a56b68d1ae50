"""`FaultTable`, which describes kinds of fault and selects them by the names of `--faults`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import KW_ONLY, dataclass, replace
from difflib import get_close_matches
from enum import Enum
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any, Final

from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.manual import page_path

if TYPE_CHECKING:
    from jepsen_lite.nemeses.kinds import Kind
    from jepsen_lite.target import Target

ALL: Final = "all"
EVERYTHING: Final = "everything"
NONE: Final = "none"

CATALOGUE: Final = page_path("jepsen-lite/faults.md")
"""The page that describes each fault."""

_FORMER_NAMES: Final = {"delay": "slow"}
"""The names in the `run.toml` of stored runs, which `shrink` reads."""

USUAL_RANK: Final = 120
"""The `Row.rank` of most kinds."""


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


_SIMULATED_NEEDS: Final = frozenset({Need.CUTS, Need.LEADER, Need.MEMBER_HOOKS})


class Spread(Enum):
    """How a kind that hits one node is repeated on the others."""

    UNTIL_FAILOVER = "until failover"
    BRIEFLY = "briefly"


@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """The terms of `Row.seconds`. Each float is the number of seconds of one such step."""

    nodes: int
    leaders: int
    """How many nodes may be the leader."""
    elects: bool
    fault: float
    gate: float
    election: float
    restart: float
    loss: float
    """A power loss, with its restart."""
    recovery: float
    """The longest recovery that the target allows."""


@dataclass(frozen=True, slots=True)
class Row:
    """The properties of the kind of fault *name*.

    - *source* is the `Kind`, or its place in this package as `module:NAME`.
    - *description* is a sentence for the manual.
    - *without_leader* replaces *source* for a target that does not define `leader()`.
    - *milder* is the place of a function that implements `milder_kind`.
    - *least_nodes*, *needs* and *only_on* say which runs can inject it.
    - *blackout_size* is the largest cluster in which it cuts the power of all nodes at once.

    Selection by `--faults`:

    - *groups* are the other names that select it, and *in_all* says whether `all` does.
    - *for_roles* puts it into `all` for a target that has roles.
    - *for_elections* takes it out of `all` if those roles hold no elections.
    - *only_by_name* keeps it out of `everything` too.
    - *variant_of* names a kind that covers about the same ground. If *is_synonym* is true, the two
      are identical, so `everything` leaves this one out.
    - *risk* is what a run misses without it or its group, where that may surprise the user.

    Turns:

    - *rank* orders the first round. Short kinds that find different bugs come first.
    - *leader_rank* replaces it if the leader is known, which makes faults on elections quicker.
    - *crowds*: a first round with all such kinds has many similar faults. A fault then keeps only
      the share *brief* of its length, but still waits in full for a failover and for writes.
    - *spread* is set if it hits one node, and should reach each node in time.
    - *seconds* estimates one turn of a series. By default, that is as long as two faults.

    `--thorough`:

    - *is_main*: further workloads get it, besides the kinds of the lowest ranks.
    - *before_messages*: `every-message` would accuse a system that need not survive this kind.
    - *follows*: it gets a part of its own if the faults include a kind that this value of
      `--faults` selects. A variant joins the part of its original instead, if there is one.
    """

    name: str
    source: Kind | str
    description: str
    _: KW_ONLY
    without_leader: str | None = None
    milder: str | None = None
    least_nodes: int = 1
    needs: tuple[Need, ...] = ()
    only_on: Nodes | None = None
    blackout_size: float = 0
    groups: tuple[str, ...] = ()
    in_all: bool = False
    for_roles: bool = False
    for_elections: bool = False
    only_by_name: bool = False
    variant_of: str | None = None
    is_synonym: bool = False
    risk: str | None = None
    rank: int = USUAL_RANK
    leader_rank: int | None = None
    crowds: bool = False
    brief: float = 1
    spread: Spread | None = None
    seconds: Callable[[Timing], float] | None = None
    is_main: bool = False
    before_messages: bool = False
    follows: str | None = None

    @property
    def kind(self) -> Kind:
        """The code that injects the fault. It is imported when it is first needed."""
        kind: Kind = _load(self.source) if isinstance(self.source, str) else self.source
        return kind

    def milder_kind(
        self, target: Target, usual: frozenset[str], *, is_optional: bool, holds_locks: bool
    ) -> Kind:
        """Return the form of `kind` for a run whose user did not name it.

        *is_optional* is true if the user did not select it through a group either. *usual* has the
        names of the kinds that the user or the target did select.
        """
        assert self.milder is not None
        kind: Kind = _load(self.milder)(
            target, usual, is_optional=is_optional, holds_locks=holds_locks
        )
        return kind

    @property
    def works_on(self) -> Nodes:
        """The nodes that meet its needs."""
        return self.only_on or (Nodes.ANY if set(self.needs) <= _SIMULATED_NEEDS else Nodes.REAL)

    @property
    def needs_disks(self) -> bool:
        """Whether the nodes must run on the disks of `jepsen_lite.machine.disks`."""
        return Need.DISKS in self.needs or Need.FUSE in self.needs

    def rank_for(self, *, has_leader: bool) -> int:
        """Return its place in the first round."""
        return self.leader_rank if has_leader and self.leader_rank is not None else self.rank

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
                raise ValueError(self._refusal(given))
            chosen.update(row.name for row in known[name])
        return tuple(row.kind for row in self if row.name in chosen)

    def _refusal(self, given: str) -> str:
        """Return the error message for the unknown name *given*."""
        close = get_close_matches(given, self.names(), 1, cutoff=0.7)
        hint = f"did you mean {close[0]}?" if close else "choose from these names."
        return f"unknown fault {given!r}; {hint} {' '.join(self.listing())} See {CATALOGUE}"

    def listing(self) -> tuple[str, str]:
        """Return sentences that list the `names`, for the help and for errors."""
        groups = (ALL, EVERYTHING, NONE, *self.groups())
        return (
            f"Groups: {', '.join(name for name in groups if name not in self._rows)}.",
            f"Single faults: {', '.join(self._rows)}.",
        )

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
            self._with_risk(replace(gap, subject=name))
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

    def _with_risk(self, gap: Gap) -> Gap:
        risk = next((row.risk for row in self if gap.subject in (row.groups or (row.name,))), None)
        if risk and gap.code in {GapCode.NOT_SELECTED, GapCode.MACHINE_CANNOT}:
            return replace(gap, reason=f"{gap.reason}, so {risk}")
        return gap


def not_selected(name: str) -> Gap:
    """Return the gap for the kind *name*, which `--faults` did not select."""
    return Gap(GapCode.NOT_SELECTED, name, remedy=f"use --faults {EVERYTHING}")


def _load(place: str) -> Any:
    return resolve_name(f"jepsen_lite.nemeses.{place}")
