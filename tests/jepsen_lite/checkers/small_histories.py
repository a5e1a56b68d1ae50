"""Small histories of one key: all with up to four calls, and random ones with up to eight.

Two histories are equivalent if they differ only in the names of the two values, or in the order of
adjacent invocations or adjacent returns. Only one of them is generated.
"""

from collections import Counter
from collections.abc import Iterator
from itertools import chain, combinations_with_replacement, product
from random import Random
from typing import Final

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.history.models import Action, Cas, Delete, Mismatch, Read, Write
from jepsen_lite.support.values import Observed

DEFINITE: Final[tuple[Action, ...]] = (
    *(Write(1), Write(2), Read(1), Read(2), Read(None), Delete(), Cas(1, 2), Cas(2, 1)),
    *(Cas(None, 1), Cas(None, 2), Cas(1, 1), Cas(2, 2)),
    *(Mismatch(1), Mismatch(2), Mismatch(None)),
)
INDEFINITE: Final[tuple[Action, ...]] = (
    *(Write(1), Write(2), Delete(), Cas(1, 2), Cas(2, 1), Cas(None, 1), Cas(None, 2)),
)
_NEVER: Final = 99

_Item = tuple[int, int, int]
"""An action's index in DEFINITE, the phase of its invocation, and that of its return or _NEVER."""


def every_history(length: int) -> Iterator[list[Call]]:
    """Yield every history of *length* calls over two values and null.

    Time is a sequence of phases, each of which has some invocations followed by some returns. Every
    phase needs an invocation, and every phase but the last needs a return. Otherwise the history
    would be equivalent to one with fewer phases.
    """
    for phases in range(1, length + 1):
        by_span: dict[tuple[int, int], list[_Item]] = {}
        for item in _items(phases):
            by_span.setdefault(item[1:], []).append(item)
        # Choose the times before the actions, because few choices of times use every phase.
        for spans in combinations_with_replacement(by_span, length):
            begun, ended = map(set, zip(*spans, strict=True))
            if len(begun) < phases or not ended >= set(range(phases - 1)):
                continue
            choices = (
                combinations_with_replacement(by_span[span], count)
                for span, count in Counter(spans).items()
            )
            for parts in product(*choices):
                if _is_canonical(items := tuple(chain(*parts))):
                    yield _calls(items)


def random_history(rng: Random) -> list[Call]:
    """Return three to eight calls over up to four values. Each history favors other rare cases."""
    length, concurrency = rng.randint(3, 8), rng.randint(1, 5)
    four: list[int | str] = ["a", 2, "2", 4]
    values = four[: rng.randint(2, 4)]
    indefinite, kinds = rng.choice([0, 0.2, 0.5, 0.8]), rng.choice(_KINDS)
    calls: list[Call] = []
    still_open: list[int] = []
    now = 0
    while len(calls) < length or still_open:
        now += 1
        begins = not still_open or (len(still_open) < concurrency and rng.random() < 0.6)
        if len(calls) < length and begins:
            action = _random_action(rng, rng.choice(kinds), values)
            if isinstance(action, Mismatch) or rng.random() >= indefinite:
                still_open.append(len(calls))
            calls.append(Call(action, now, None))
        else:
            at = still_open.pop(rng.randrange(len(still_open)))
            calls[at] = Call(calls[at].action, calls[at].invoked, now)
    return calls


_KINDS: Final = ("rw", "rwc", "rwcm", "rwdcm", "wdcm", "cm", "rrwwccc")


def _random_action(rng: Random, kind: str, values: list[int | str]) -> Action:
    old, new = rng.choice([None, *values]), rng.choice(values)
    match kind:
        case "r":
            return Read(old)
        case "w":
            return Write(new)
        case "d":
            return Delete()
        case "c":
            return Cas(old, new)
        case _:
            seen = Observed(rng.choice([None, *values])) if rng.random() < 0.2 else None
            return Mismatch(old, seen)


def _items(phases: int) -> list[_Item]:
    places = range(len(DEFINITE))
    spans = [(begin, end) for begin in range(phases) for end in range(begin, phases)]
    closed = [(action, *span) for span in spans for action in places]
    indefinite = [DEFINITE.index(action) for action in INDEFINITE]
    return closed + [(action, begin, _NEVER) for begin in range(phases) for action in indefinite]


def _calls(items: tuple[_Item, ...] | list[_Item]) -> list[Call]:
    step = 2 * len(items)
    return [
        Call(
            DEFINITE[action],
            begin * step + at,
            None if end == _NEVER else end * step + len(items) + at,
        )
        for at, (action, begin, end) in enumerate(items)
    ]


def _is_canonical(items: tuple[_Item, ...]) -> bool:
    """Return whether *items* sorts no later than its copy with the two values swapped."""
    swapped = sorted((_SWAPPED[action], begin, end) for action, begin, end in items)
    return sorted(items) <= swapped


def _swap(action: Action) -> Action:
    other: dict[int | str | None, int] = {1: 2, 2: 1}
    match action:
        case Write(value):
            return Write(other[value])
        case Read(value):
            return Read(other.get(value))
        case Cas(old, new):
            return Cas(other.get(old), other[new])
        case Mismatch(old, _):
            return Mismatch(other.get(old))
        case _:
            return action


_SWAPPED: Final = tuple(DEFINITE.index(_swap(action)) for action in DEFINITE)
