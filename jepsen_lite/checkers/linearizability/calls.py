"""Convert a history into the input of the linearizability search: a list of calls for each key.

Linearizability is a local property (Herlihy and Wing 1990): a history is linearizable if and only
if the subhistory of each key is. Each search therefore handles a single key.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Any, Final

from msgspec import Struct

from jepsen_lite.history import EventType, Operation
from jepsen_lite.history.models import Action, Read, Write
from jepsen_lite.support.values import Key

_PLAIN: Final[dict[str, Callable[[Any], Action]]] = {"read": Read, "write": Write}


class Call(Struct, frozen=True, gc=False):
    """An action on one key, with the interval in which it can take effect.

    A definite call took effect between *invoked* and *returned*. If *returned* is None, the call is
    indefinite: it may take effect once at any time after *invoked*, or never. Both fields are
    positions in the history's total order of events, so no two events have the same position.
    """

    action: Action
    invoked: int
    returned: int | None


def calls_by_key(operations: Iterable[Operation]) -> dict[Key, list[tuple[Call, Operation]]]:
    """Group *operations* by key, as (call, operation) pairs in order of invocation.

    Operations that do not constrain the linearization, such as failed writes, are left out. A key
    that has only such operations maps to an empty list.
    """
    by_key: dict[Key, list[tuple[Call, Operation]]] = defaultdict(list)
    ok = EventType.OK
    for operation in operations:
        calls = by_key[operation.invoke.key]
        completion, returned = operation.completion, operation.completed_at
        action: Action | None
        # Most operations are of these two kinds, for which `Operation.action` would be slow.
        if completion is not None and completion.type is ok and completion.f in _PLAIN:
            action = _PLAIN[completion.f](completion.value)
        else:
            action, returned = operation.action(), returned if operation.definite else None
        if action is not None:
            calls.append((Call(action, operation.invoked_at, returned), operation))
    return dict(by_key)
