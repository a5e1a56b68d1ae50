"""The checkers, which decide whether a history is correct for a model.

    check_history(load_history(path, "set"), "set").valid

`registry` lists the models. Registers have the most detailed result:

    result = check_linearizable(read_history(path, KV))
    result.valid, result.message, result.violation

`check_linearizable` returns true, false or unknown for each key and for the whole history. If the
history is not linearizable, the result includes a few operations that prove it. If the history is
linearizable, `mutation_score` estimates how likely the check would have been to notice a stale
read.

Suggested reading order:

- `linearizability`: registers, and any model that is given as a function.
- `evidence`, whose `conclude` gives every verdict, and `keys`: helpers for all checkers.
- `sets`, `bank`, `counter`, `queues`, `locks`, `unique_ids` and `echo`: checkers without a search.
- `kafka`: append-only logs.
- `transactions`: isolation levels.
- `invariants`: a user's own functions of the history.
- `sensitivity`: how much damage a check would have noticed.
"""

from jepsen_lite.checkers.linearizability.any_search import Call
from jepsen_lite.checkers.linearizability.linearizable import KeyResult, LinearizableResult
from jepsen_lite.checkers.linearizability.mutation import MutationScore, mutation_score
from jepsen_lite.checkers.linearizability.own_model import check_model
from jepsen_lite.checkers.linearizability.registers import check_linearizable
from jepsen_lite.checkers.linearizability.search import NODES_MAX
from jepsen_lite.checkers.linearizability.violation import Violation
from jepsen_lite.checkers.registry import check_history, load_history
from jepsen_lite.history.models import Illegal
from jepsen_lite.outcome.verdict import CannotCheck

__all__ = [
    "NODES_MAX",
    "Call",
    "CannotCheck",
    "Illegal",
    "KeyResult",
    "LinearizableResult",
    "MutationScore",
    "Violation",
    "check_history",
    "check_linearizable",
    "check_model",
    "load_history",
    "mutation_score",
]
