"""Carry out a fault that a target defines in `extra_faults`."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Sequence
from functools import wraps
from typing import Any, Final, TypeAlias

from jepsen_lite.errors import TargetError
from jepsen_lite.target import Node
from jepsen_lite.user_code.hooks import HOOK_SECONDS, call_hook, describe, name_of, try_hook

FaultFunction: TypeAlias = Callable[[Node, Sequence[Node]], Any]
"""A target's function that applies a fault to a node. It also receives all nodes."""

NO_EVIDENCE: Final = "the function did not return or yield a true value"


class CustomFault:
    """One use of *action* on *node*.

    A plain function injects a fault that needs no undoing. A generator injects the fault before its
    `yield`, and undoes it afterwards. The value that is returned or yielded is the evidence: the
    fault had an effect if that value is true.
    """

    def __init__(self, action: FaultFunction, node: Node, nodes: Sequence[Node]) -> None:
        self.had_effect = False
        self.description: str | None = None
        self._action = action
        self._arguments = (node, nodes)
        self._advance: Callable[[], Any] | None = None

    async def inject(self) -> None:
        """Inject the fault. Raise `TargetError` if the function has a programming error."""
        try:
            evidence = await try_hook(self._action, *self._arguments, within=HOOK_SECONDS)
            if inspect.isgenerator(evidence) or inspect.isasyncgen(evidence):
                advance = self._stepper(evidence)
                evidence = await try_hook(advance, within=HOOK_SECONDS)
                self._advance = advance
        except TargetError:
            raise
        except Exception as error:  # noqa: BLE001  # the node may be unreachable
            self.description = f"{name_of(self._action)} failed with {describe(error)}"
            return
        self.had_effect = bool(evidence)
        if not evidence:
            self.description = NO_EVIDENCE
        elif evidence is not True:
            self.description = str(evidence)

    async def undo(self) -> None:
        """Run the rest of the generator. Raise `TargetError` if it fails."""
        if self._advance is not None:
            await call_hook(self._advance)

    def _stepper(self, generator: Any) -> Callable[[], Any]:
        """Return a function that runs *generator* up to its next `yield` or its end."""

        @wraps(self._action)
        def advance() -> Any:
            return (
                anext(generator, None) if inspect.isasyncgen(generator) else next(generator, None)
            )

        return advance
