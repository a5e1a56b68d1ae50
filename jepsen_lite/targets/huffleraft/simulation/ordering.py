"""Make the order in which tasks are cancelled the same in every run of a seed.

asyncio and anyio keep tasks and cancel scopes in sets, whose order depends on memory addresses.
That order matters, because a cancelled task may close a socket or draw a random number.
"""

from __future__ import annotations

import asyncio
from itertools import count
from typing import Any, Final

import anyio

_NUMBERS: Final = count()


class _NumberedTask(asyncio.Task[Any]):
    def __init__(self, loop: asyncio.AbstractEventLoop, work: Any, **options: Any) -> None:
        self._number = next(_NUMBERS)
        super().__init__(work, loop=loop, **options)

    def __hash__(self) -> int:
        return self._number


async def fix_order() -> None:
    """Hash new tasks and cancel scopes by their order of creation.

    Call this before any cancel scope is in use. It changes the process permanently.
    """
    scope_type: Any = type(anyio.CancelScope())
    create = scope_type.__init__
    numbers: dict[int, int] = {}  # a scope has no room for another attribute

    def numbered(scope: anyio.CancelScope, *arguments: Any, **options: Any) -> None:
        numbers[id(scope)] = next(_NUMBERS)
        create(scope, *arguments, **options)

    scope_type.__init__, scope_type.__hash__ = numbered, lambda scope: numbers[id(scope)]
    asyncio.get_running_loop().set_task_factory(_NumberedTask)
