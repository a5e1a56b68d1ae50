"""The anomalies, the isolation levels, and the anomalies that each level forbids.

The names and the relations between them are Elle's, which come mostly from Adya's thesis.
"""

from collections.abc import Collection, Iterable
from functools import cache
from typing import Final, NamedTuple

from jepsen_lite.checkers.transactions.graph import Order, Shape
from jepsen_lite.outcome.verdict import CannotCheck

DEFAULT_LEVEL: Final = "strict-serializable"


def cycle_name(shape: Shape, order: Order) -> str:
    """Return the name of a kind of cycle, such as G1c or G-single-realtime."""
    name = ("G0", "G1c", "G-single", "G-nonadjacent", "G2-item")[shape]
    return name + ("", "-process", "-realtime")[order]


class Level(NamedTuple):
    """An isolation level, which forbids all that the levels that it *includes* forbid.

    It also forbids the anomalies in *forbids*, and every cycle of *shape* or a more severe one,
    where the cycle may use the edges of *order*. A level is *partial* if it forbids further
    anomalies, which the checker does not look for.
    """

    includes: tuple[str, ...] = ()
    forbids: tuple[str, ...] = ()
    shape: Shape = Shape.G0
    order: Order = Order.NONE
    partial: bool = False


LEVELS: Final = {
    "read-uncommitted": Level(
        forbids=("unexpected-element", "duplicate-elements", "reordered-appends")
    ),
    "read-committed": Level(
        ("read-uncommitted",),
        ("G1a", "G1b", "dirty-update", "incompatible-order", "future-read"),
        Shape.G1C,
    ),
    "cursor-stability": Level(("read-committed",), ("lost-update",), partial=True),
    "monotonic-view": Level(("read-committed",), partial=True),
    "monotonic-snapshot-read": Level(("read-committed",), partial=True),
    "monotonic-atomic-view": Level(("read-committed",), partial=True),
    "read-atomic": Level(("monotonic-atomic-view",), ("internal",), partial=True),
    "update-atomic": Level(("read-atomic",), ("lost-update",), partial=True),
    "causal-cerone": Level(("read-atomic",), partial=True),
    "prefix": Level(("causal-cerone",), partial=True),
    "parallel-snapshot-isolation": Level(("causal-cerone", "update-atomic"), partial=True),
    "consistent-view": Level(("cursor-stability", "monotonic-view"), shape=Shape.G_SINGLE),
    "forward-consistent-view": Level(("consistent-view",), partial=True),
    "update-serializable": Level(("forward-consistent-view",), partial=True),
    "snapshot-isolation": Level(
        (
            "forward-consistent-view",
            "monotonic-snapshot-read",
            "parallel-snapshot-isolation",
            "prefix",
        ),
        shape=Shape.G_NONADJACENT,
    ),
    "repeatable-read": Level(("cursor-stability", "monotonic-atomic-view"), shape=Shape.G2_ITEM),
    "serializable": Level(("repeatable-read", "snapshot-isolation", "update-serializable")),
    "strong-session-read-uncommitted": Level(("read-uncommitted",), order=Order.PROCESS),
    "strong-session-read-committed": Level(
        ("read-committed", "strong-session-read-uncommitted"), (), Shape.G1C, Order.PROCESS
    ),
    "strong-session-snapshot-isolation": Level(
        ("snapshot-isolation", "strong-session-read-committed"),
        (),
        Shape.G_NONADJACENT,
        Order.PROCESS,
    ),
    "strong-session-serializable": Level(
        ("serializable", "strong-session-snapshot-isolation"), (), Shape.G2_ITEM, Order.PROCESS
    ),
    "strong-read-uncommitted": Level(("strong-session-read-uncommitted",), order=Order.REALTIME),
    "strong-read-committed": Level(
        ("strong-session-read-committed", "strong-read-uncommitted"), (), Shape.G1C, Order.REALTIME
    ),
    "strong-snapshot-isolation": Level(
        ("strong-session-snapshot-isolation", "strong-read-committed"),
        (),
        Shape.G_NONADJACENT,
        Order.REALTIME,
    ),
    "strict-serializable": Level(
        ("strong-session-serializable", "strong-snapshot-isolation"),
        (),
        Shape.G2_ITEM,
        Order.REALTIME,
    ),
}
"""The levels by name. Each comes after the levels that it includes."""

WELL_KNOWN: Final = tuple(
    name
    for name in LEVELS
    if name.endswith(("committed", "repeatable-read", "snapshot-isolation", "serializable"))
    and not LEVELS[name].partial
)
"""The levels that databases offer, with their variants that keep an order. Messages name these."""

_ALIASES: Final = {
    "pl-1": "read-uncommitted",
    "pl-2": "read-committed",
    "pl-cs": "cursor-stability",
    "pl-2l": "monotonic-view",
    "pl-msr": "monotonic-snapshot-read",
    "rola": "update-atomic",
    "pl-2+": "consistent-view",
    "pl-fcv": "forward-consistent-view",
    "pl-3u": "update-serializable",
    "pl-si": "snapshot-isolation",
    "pl-2.99": "repeatable-read",
    "pl-3": "serializable",
    "1sr": "serializable",
    "conflict-serializable": "serializable",
    "view-serializable": "serializable",
    "strong-session-pl-1": "strong-session-read-uncommitted",
    "strong-session-pl-2": "strong-session-read-committed",
    "session-serializable": "strong-session-serializable",
    "strong-pl-1": "strong-read-uncommitted",
    "strong-pl-2": "strong-read-committed",
    "pl-ss": "strict-serializable",
    "strong-serializable": "strict-serializable",
}


def levels_named(text: str) -> tuple[str, ...]:
    """Return the levels in *text*, which is a comma-separated list of names.

    Case does not matter, and a space may stand for a hyphen, as in SQL's READ COMMITTED. Raise
    `CannotCheck` for an unknown name.
    """
    levels = []
    for given in text.split(","):
        name = "-".join(given.lower().replace("_", " ").split()).removeprefix(":")
        name = _ALIASES.get(name, name)
        if name not in LEVELS:
            known = ", ".join(LEVELS)
            raise CannotCheck(f"{given!a} is not an isolation level; choose from {known}")
        levels.append(name)
    return tuple(dict.fromkeys(levels))


def forbids_stale_reads(text: str) -> bool:
    """Return whether any of the levels in *text* forbids a read to miss an earlier commit."""
    return any("G-single-realtime" in forbidden_by(name) for name in levels_named(text))


@cache
def forbidden_by(name: str) -> frozenset[str]:
    """Return the anomalies that the level *name* forbids."""
    level = LEVELS[name]
    cycles = [
        cycle_name(shape, order)
        for shape in Shape
        for order in Order
        if shape <= level.shape and order <= level.order
    ]
    return frozenset(level.forbids).union(cycles, *map(forbidden_by, level.includes))


def mildest_cycle(name: str) -> tuple[Shape, Order]:
    """Return the least severe kind of cycle that the level *name* forbids."""
    order = LEVELS[name].order
    return max(shape for shape in Shape if cycle_name(shape, order) in forbidden_by(name)), order


def ruled_out_by(anomalies: Iterable[str]) -> list[str]:
    """Return the levels that forbid any of *anomalies*."""
    found = set(anomalies)
    return [name for name in LEVELS if found & forbidden_by(name)]


def weakest(ruled_out: Collection[str]) -> list[str]:
    """Return those of the levels *ruled_out* that do not include another one of them."""
    return [name for name in ruled_out if _weaker_than(name).isdisjoint(ruled_out)]


def _weaker_than(name: str) -> set[str]:
    """Return the levels that the level *name* includes, directly or through others."""
    includes = LEVELS[name].includes
    return set(includes).union(*map(_weaker_than, includes))


def strongest_order(levels: Iterable[str]) -> Order:
    """Return the strongest order that any of *levels* keeps."""
    return max(LEVELS[level].order for level in levels)
