"""A linearizability violation, in the form that `results.json` stores and the HTML report draws."""

from collections.abc import Sequence
from dataclasses import dataclass

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.checkers.linearizability.sentence import explain_violation, refused_writer
from jepsen_lite.checkers.linearizability.shrink import Core
from jepsen_lite.history import Operation
from jepsen_lite.support.values import Key


@dataclass(frozen=True, slots=True)
class Violation:
    """A small set of operations on one key that cannot be linearized.

    - *operations* are in order of invocation.
    - *culprit* is the index of the operation whose completion made the history non-linearizable.
    - *open_ones* holds the indexes of the operations that were in flight, or had an unknown
      outcome, when the culprit completed.
    - *confirmed* is whether the brute-force search also finds no linearization. It is None if there
      are too many operations for a brute-force search.
    - *refused* is a failed write whose value was observed anyway, if there is one. It helps to
      explain the violation but is not part of the proof.
    """

    key: Key
    operations: tuple[Operation, ...]
    culprit: int
    open_ones: frozenset[int]
    confirmed: bool | None
    sentence: str
    refused: Operation | None

    @property
    def line(self) -> int:
        """The line number of the event that made the history non-linearizable."""
        line = self.operations[self.culprit].completed_at
        assert line is not None, "the offending operation must have completed"
        return line

    @property
    def window_ns(self) -> tuple[int, int]:
        """The time span from the first invocation to the completion of the offending operation."""
        culprit = self.operations[self.culprit].completion
        assert culprit is not None, "the offending operation must have completed"
        return min(operation.invoke.time for operation in self.operations), culprit.time

    def to_json(self) -> dict[str, object]:
        """Return everything that the report needs to draw the violation, as JSON."""
        return {
            "key": self.key,
            "sentence": self.sentence,
            "line": self.line,
            "window_ns": list(self.window_ns),
            "culprit": self.culprit,
            "confirmed_by_brute_force": self.confirmed,
            "refused": None if self.refused is None else _operation_json(self.refused),
            "operations": [
                _operation_json(operation, is_open=at in self.open_ones)
                for at, operation in enumerate(self.operations)
            ],
        }


def build_violation(
    calls: Sequence[tuple[Call, Operation]], core: Core, refused: Sequence[Operation]
) -> Violation:
    """Build a `Violation` from *core*, a counterexample among the *calls* on one key.

    *refused* are the failed operations on that key.
    """
    indices = sorted(core.calls)
    operations = tuple(calls[at][1] for at in indices)
    return Violation(
        key=operations[0].key,
        operations=operations,
        culprit=indices.index(core.culprit),
        open_ones=frozenset(
            place for place, at in enumerate(indices) if core.calls[at].returned is None
        ),
        confirmed=core.confirmed,
        sentence=explain_violation(calls, core, refused),
        refused=refused_writer(calls, core, refused),
    )


def _operation_json(operation: Operation, *, is_open: bool = False) -> dict[str, object]:
    completion = operation.completion
    return {
        "process": operation.process,
        "f": operation.f,
        "value": operation.invoke.value,
        "type": "none" if completion is None else completion.type.value,
        "seen": completion.value if completion is not None and operation.f == "read" else None,
        "error": None if completion is None else completion.error,
        "open": is_open,
        "invoke_line": operation.invoked_at,
        "completion_line": operation.completed_at,
        "invoke_ns": operation.invoke.time,
        "completion_ns": None if completion is None else completion.time,
        **({} if completion is None else dict(completion.extra)),
    }
