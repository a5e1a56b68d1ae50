"""Notice that a call has changed a value of its class, which only its own process would see."""

from __future__ import annotations

from contextlib import suppress
from copy import deepcopy
from typing import Any

from huffleraft.node.classes.class_body import shared_values
from huffleraft.node.classes.values.likeness import are_alike
from huffleraft.testing.verdict import require


class Constants:
    """The values of the class *kind*. If one cannot be copied, only its replacement is noticed."""

    def __init__(self, kind: type) -> None:
        self._kind = kind
        self._before = {name: _copy_of(value) for name, value in shared_values(kind)}

    def require_unchanged(self, method: str) -> None:
        """Raise NotConforming if a value has changed, for which *method* is to blame."""
        now, before = dict(shared_values(self._kind)), self._before
        changed = now.keys() ^ before.keys()
        changed |= {it for it in now.keys() - changed if not are_alike(now[it], before[it])}
        require(
            not changed,
            "a call must not change a value of the class, because that is not replicated",
            f"{method} changed {', '.join(sorted(changed))}; make it an annotated attribute",
        )


def _copy_of(value: Any) -> Any:
    with suppress(Exception):  # A user's value may raise anything.
        if are_alike(value, copy := deepcopy(value)):
            return copy
    return value
