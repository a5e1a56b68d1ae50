"""What the handler of a call can ask of the tracer."""

from __future__ import annotations

import errno
from collections.abc import Generator
from enum import Enum, auto
from typing import NamedTuple, TypeAlias

from jepsen_lite.machine.disks.model import Disk


class Run(Enum):
    """Let the kernel execute the call."""

    ALONE = auto()
    """All other stopped calls wait meanwhile, so that the model gets them in the kernel's order."""
    BESIDE_OTHERS = auto()
    """For a call that may wait for another thread."""


class Sync(NamedTuple):
    """A sync for which *thread* waits."""

    thread: int
    inode: int | None
    """None stands for the whole disk."""
    data_only: bool = False
    span: tuple[int, int] | None = None

    def apply(self, disk: Disk) -> int:
        """Do the sync on *disk*, and return its error number or 0."""
        try:
            if self.inode is None:
                disk.write_back(asked=True)
            else:
                disk.sync(self.inode, data_only=self.data_only, is_retry=False, span=self.span)
        except OSError as error:
            return error.errno or errno.EIO
        return 0


Steps: TypeAlias = Generator[Run | Sync, int | None, None]
"""A handler at work. When it returns, its thread goes on.

Each `yield` gives the result of the step, in which an error is negative. The result of a `Run` is
None if the thread was killed, and the call may then have had all, some or none of its effect.
"""


def has_failed(result: int | None) -> bool:
    """Return whether a step has definitely failed. An interrupted call has, and may come again."""
    return result is not None and result < 0
