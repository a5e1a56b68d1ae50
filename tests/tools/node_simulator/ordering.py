"""Makes the order in which tasks are cancelled the same in every run of a seed.

asyncio and anyio keep tasks and cancel scopes in sets, whose order depends on memory addresses.
Over TCP that order matters, because each cancelled task closes a socket.
"""

from __future__ import annotations

import asyncio
from itertools import count

from anyio._backends._asyncio import CancelScope

_NUMBERS = count()


class _NumberedTask(asyncio.Task):
    def __init__(self, loop: asyncio.AbstractEventLoop, work: object, **options: object) -> None:
        self._number = next(_NUMBERS)
        super().__init__(work, loop=loop, **options)

    def __hash__(self) -> int:
        return self._number


def fix_order(loop: asyncio.AbstractEventLoop) -> None:
    """Hash new tasks and scopes by their order of creation. This changes the process for good."""
    create, numbers = CancelScope.__init__, {}

    def numbered(scope: CancelScope, *arguments: object, **options: object) -> None:
        numbers[id(scope)] = next(_NUMBERS)
        create(scope, *arguments, **options)

    CancelScope.__init__, CancelScope.__hash__ = numbered, lambda scope: numbers[id(scope)]
    loop.set_task_factory(_NumberedTask)
