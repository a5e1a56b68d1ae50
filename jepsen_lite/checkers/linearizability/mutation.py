"""Measure how likely the linearizability check is to notice a stale read in a given history.

The check is repeated on mutated copies of a linearizable history. In each copy, one read returns a
value that its key held earlier in the linearization. Some copies are still linearizable, because a
read that overlaps a write may return either the old or the new value.

The fraction of rejected copies therefore shows how well the workload exposes stale reads. It does
not measure the checker. If a workload has few clients, infrequent writes or repeated values, stale
reads go unnoticed, and a verdict of true is weak evidence of correctness.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from random import Random

from msgspec.structs import replace

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.linearizable import KeyResult, LinearizableResult
from jepsen_lite.checkers.linearizability.one_key import check_key, refute_near
from jepsen_lite.checkers.linearizability.search import NODES_MAX, Exhausted, Refuted
from jepsen_lite.checkers.linearizability.window import Windows
from jepsen_lite.history.models import INITIAL, Read, step
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.values import Value


@dataclass(frozen=True, slots=True)
class MutationScore:
    """The result of checking mutated copies of a history, each of which has one stale read.

    *copies* is the number of copies. *caught* counts the copies that the checker rejected, and
    *undecided* counts the copies on which it reached no verdict.
    """

    copies: int
    caught: int
    undecided: int
    seed: int

    @property
    def message(self) -> str:
        """The score as an English sentence."""
        if not self.copies:
            return "No stale reads were injected, because no read had an older value to return."
        text = f"The checker caught {self.caught} of {self.copies} stale reads injected as a test"
        share = f"({100 * self.caught / self.copies:.0f}%)"
        undecided_text = f"; {self.undecided} could not be decided" if self.undecided else ""
        return f"{text} {share}{undecided_text}."

    def to_json(self) -> dict[str, object]:
        """Return the counts, the seed and the message as JSON."""
        return {
            "copies": self.copies,
            "caught": self.caught,
            "undecided": self.undecided,
            "seed": self.seed,
            "message": self.message,
        }


def mutation_score(
    result: LinearizableResult, *, seed: int, copies: int = 200, nodes_max: int = NODES_MAX
) -> MutationScore:
    """Check *copies* mutated copies of a linearizable history, and count the rejected ones.

    In each copy, one random read is changed to return an older value. *seed* determines the
    mutations. Raise ValueError unless the verdict in *result* is true, because a linearization is
    needed to know which values are older.
    """
    if result.valid is not Verdict.TRUE:
        raise ValueError("a mutation score requires a history that was found to be linearizable")
    reads = [read for key in result.per_key for read in _reads(key)]
    rng = Random(seed)
    caught = undecided = 0
    copies = copies if reads else 0
    for _ in range(copies):
        key, at, older = rng.choice(reads)
        verdict = _check_mutant(key.calls, at, rng.choice(older), nodes_max)
        caught += verdict is Verdict.FALSE
        undecided += verdict is Verdict.UNKNOWN
    return MutationScore(copies, caught, undecided, seed)


def _reads(result: KeyResult) -> Iterator[tuple[KeyResult, int, Sequence[Value]]]:
    """Yield each read that can be made stale, together with older values of its key."""
    state: Value = INITIAL
    held: list[Value] = [state]
    for at in result.order:
        action = result.calls[at].action
        if isinstance(action, Read):
            older = [value for value in held[-_OLDER_MAX:] if value != state]
            if older:
                yield result, at, older
        after = step(state, action)
        if after != state:
            held.append(after)
        state = after


_OLDER_MAX = 32
"""A mutated read returns one of the last `_OLDER_MAX` values that its key held."""


def _check_mutant(calls: Sequence[Call], at: int, value: Value, nodes_max: int) -> Verdict:
    """Return the verdict on *calls* after changing the read at index *at* to return *value*.

    The calls around that read are checked first, which exposes most stale reads cheaply.
    """
    copy = list(calls)
    copy[at] = replace(copy[at], action=Read(value))
    near = refute_near(Windows(copy), Exhausted(at, 0), nodes_max)
    if near.part is not None:
        return Verdict.FALSE
    outcome = check_key(copy, nodes_max)
    if isinstance(outcome, Refuted):
        return Verdict.FALSE
    return Verdict.UNKNOWN if isinstance(outcome, Exhausted) else Verdict.TRUE
