"""The gaps that say which violations a check of transactions can have missed."""

from collections.abc import Iterator, Sequence

from jepsen_lite.checkers.transactions.graph import Order, Shape
from jepsen_lite.checkers.transactions.levels import LEVELS, mildest_cycle
from jepsen_lite.checkers.transactions.lists import Lists
from jepsen_lite.checkers.transactions.registers import Registers
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.values import counted


def limits_of(evidence: Lists | Registers, levels: Sequence[str]) -> Iterator[Gap]:
    """Yield a gap for each way in which *evidence* can hide a violation of *levels*."""
    for level in levels:
        if LEVELS[level].partial:
            reason = f"only some of the anomalies that {level} forbids were looked for"
            yield Gap(GapCode.METHOD_LIMIT, "other anomalies", reason)
    shapes, orders = zip(*map(mildest_cycle, levels), strict=True)
    if Order.REALTIME in orders and not all(txn.has_invocation for txn in evidence.committed):
        yield Gap(
            GapCode.PARTLY_CHECKED,
            "the order in real time",
            "real time was ignored for the transactions that have no invocation",
            "record every invocation",
        )
    if isinstance(evidence, Registers):
        if max(shapes) <= Shape.G1C:
            yield Gap(
                GapCode.METHOD_LIMIT,
                "cycles of blind writes",
                "a cycle of writes (G0) shows only where transactions overwrite values that they "
                "read",
                "use list-append to find more",
            )
    elif {Shape.G_SINGLE, Shape.G_NONADJACENT} & set(shapes) and (
        keys := sum(len(set(evidence.unread(key))) > 1 for key in evidence.keys)
    ):
        yield Gap(
            GapCode.PARTLY_CHECKED,
            "the last appends",
            f"on {counted(keys, 'key')}, the order of the last appends is unknown, because "
            "no read returned them",
            "end the history by reading every key",
        )
