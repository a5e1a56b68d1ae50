"""Lower the store's limits so that a short simulation reaches them, and count how often it does.

    with small_limits():
        ...  # run nodes in this process
    print(REACHED)  # {"node.kv.limits.RANGE_KEYS_MAX": 12, ...}

A limit's name is the dotted path of its constant, without the `huffleraft.` prefix.
"""

from __future__ import annotations

import operator
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from enum import IntEnum
from importlib import import_module
from typing import Any, Final

SMALL: Final[Mapping[str, int]] = {
    "node.kv.limits.KEY_BYTES_MAX": 24,
    "node.kv.limits.BOUND_BYTES_MAX": 25,
    "node.kv.limits.VALUE_BYTES_MAX": 200,
    # A generated lease id is roughly the log index times STEPS_MAX, and wraps around when it gets
    # too large. A restored cluster has high log indexes, so it can exercise that wraparound, but
    # only if STEPS_MAX is this high.
    "node.kv.limits.STEPS_MAX": 48,
    "node.kv.limits.NESTED_MAX": 2,
    "node.kv.limits.RANGE_KEYS_MAX": 5,
    "node.kv.limits.RANGE_KEY_BYTES_MAX": 30,
    "node.kv.limits.TRANSACTION_KEYS_MAX": 8,
    "node.kv.limits.TRANSACTION_VALUE_BYTES_MAX": 250,
    "node.kv.limits.TRANSACTION_KEPT_BYTES_MAX": 32,
    "node.kv.limits.READ_BYTES_MAX": 180,
    "node.kv.limits.LEASE_KEYS_AT_ONCE": 2,
    "node.kv.queries.PAGE_KEYS_MAX": 5,
    "node.kv.queries.PAGE_BYTES_MAX": 150,
    "node.kv.queries.PAGE_READ_BYTES_MAX": 220,
    "node.kv.queries.SELECTED_BYTES_MAX": 1_200,
    "node.kv.scan.SCANNED_ROWS": 3,
    "node.kv.history.HISTORY_BYTES": 6_000,
    "node.kv.history._PART_BYTES": 1_000,
    "node.kv.history._NEW_MAX": 4,
    "node.kv.watching._BATCH_BYTES": 100,
    "node.kv.watching._SCANNED_KEYS": 12,
    "node.machine.frozen_state.SLICE_ROWS": 8,
    "node.machine.frozen_state.SLICE_BYTES": 1_000,
    "node.machine.frozen_state._SKIPPED_SLICES_MAX": 1,
    "node.machine.frozen_state.PAGE_ROWS": 3,
    "node.machine.frozen_state.PAGE_BYTES": 400,
    "node.machine.limits.SESSIONS_MAX": 8,
    "node.machine.limits.ANSWER_BYTES_MAX": 600,
    "node.machine.row_reader._RANGE_ROWS": 2,
    "node.machine.row_reader._RANGE_BYTES": 220,
    "raftstore.lifecycle.lease_expiry._AT_ONCE": 2,
}

REACHED: Final[Counter[str]] = Counter()
"""How often each limit was reached.

A limit's count goes up by one whenever code compares the limit with an equal or larger number.
"""


def _counting(compare: Callable[[int, Any], bool]) -> Callable[[IntEnum, Any], bool]:
    def method(limit: IntEnum, other: Any) -> bool:
        value = int(limit)
        if type(other) is int and other >= value:
            REACHED[limit._name_] += 1
        return compare(value, int(other) if isinstance(other, _Counted) else other)

    return method


class _Counted(IntEnum):
    """An integer limit that counts how often it is compared with an equal or larger number.

    It is an enum because msgspec cannot encode any other subclass of int.
    """

    __lt__ = _counting(operator.lt)
    __le__ = _counting(operator.le)
    __gt__ = _counting(operator.gt)
    __ge__ = _counting(operator.ge)
    __eq__ = _counting(operator.eq)
    __hash__ = int.__hash__


def counted(name: str, value: int) -> int:
    """Return a limit equal to *value*. Each time it is reached, it increments `REACHED[name]`."""
    make: Any = _Counted
    limit: int = make("Limit", {name: value})[name]
    return limit


def value_of(name: str) -> int:
    """Return the current value of the limit *name*, as a plain integer."""
    module, _, constant = name.rpartition(".")
    return int(getattr(import_module(f"huffleraft.{module}"), constant))


@contextmanager
def small_limits(values: Mapping[str, int] = SMALL) -> Iterator[None]:
    """Temporarily replace the limits in *values*, in every module that has imported them.

    Import the code under test before entering the block. A module that is imported inside the block
    may compute its own constants from the small limits, and those constants are not restored.
    """
    import_module("huffleraft.raftstore.store")
    swaps = []
    for name, value in values.items():
        module, _, constant = name.rpartition(".")
        original = getattr(import_module(f"huffleraft.{module}"), constant)
        swaps.append((constant, original, counted(name, value)))
    _swap(swaps)
    try:
        yield
    finally:
        _swap([(constant, small, original) for constant, original, small in swaps])


def _swap(swaps: list[tuple[str, int, int]]) -> None:
    for name, module in list(sys.modules.items()):
        if name.startswith("huffleraft."):
            for constant, old, new in swaps:
                if vars(module).get(constant) is old:
                    setattr(module, constant, new)
