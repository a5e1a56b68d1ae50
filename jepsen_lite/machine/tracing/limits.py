"""The handlers of calls that the tracer refuses, or whose effect it cannot know."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from typing import Final

from jepsen_lite.machine.tracing.call import AT_FDCWD, Call
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.filter import CLONE_UNTRACED
from jepsen_lite.machine.tracing.steps import Run, Steps, has_failed

_EXTENT_REQUESTS: Final = frozenset({0x4004_9409, 0x4020_940D, 0xC018_9436, 0xC020_660B})
"""FICLONE, FICLONERANGE, FIDEDUPERANGE and FS_IOC_FIEMAP."""


class Limits:
    """Keeps programs to what the model has, and reports what they may have done beyond that."""

    def __init__(self, files: Files, on_crossing: Callable[[bytes], object] | None) -> None:
        self.refused: set[str] = set()
        self._files = files
        self._on_crossing = on_crossing

    def doubt(self, call: Call, why: str = "") -> Steps:
        """Run a call that we cannot follow. It is harmless only if it fails."""
        if not has_failed((yield Run.BESIDE_OTHERS)):
            self.note_unfollowed(call, why)

    def expect_failure(self, call: Call, why: str) -> Steps:
        """Run a call whose path leads nowhere, before another thread can create that path."""
        result = yield Run.ALONE
        if result is not None and result >= 0:
            self.note_unfollowed(call, why)

    def note_unfollowed(self, call: Call, why: str = "") -> None:
        """Report that the model may lack the effect of *call*."""
        what = f"used {call.name}, which the tracer could not follow"
        self._files.disk.note_unmodelled(f"{what} ({why})" if why else what)

    def refuse(self, call: Call, feature: str, error: int = errno.ENOSYS) -> None:
        """Fail as on a kernel without *feature*. Most programs then use ordinary calls."""
        self.refused.add(feature)
        call.set_result(-error)

    def clone(self, call: Call, flags: int) -> None:
        """Handle `clone`. A child with our filter and no tracer could not even open a file."""
        if flags & CLONE_UNTRACED:
            self.refuse(call, "CLONE_UNTRACED", errno.EINVAL)

    def lease(self, call: Call, descriptor: int) -> None:
        """Handle F_SETLEASE. We would break the lease by opening the file, and then wait for it."""
        if self._files.inode_at(call.file(descriptor)):
            self.refuse(call, "file leases", errno.EINVAL)

    def refuse_to_cross(self, call: Call, outside: bytes, error: int = errno.EXDEV) -> None:
        """Fail as at a mount point, because we do not know what is durable *outside*."""
        if self._on_crossing:
            self._on_crossing(os.path.realpath(outside))
        else:
            what = "tried to rename or link a file between its directory and the outside"
            self._files.disk.note_unmodelled(f"{what}, which failed with {errno.errorcode[error]}")
        call.set_result(-error)

    def control(self, call: Call, descriptor: int, request: int) -> None:
        """Handle `ioctl`. The model's files support none, so they have no reflinks either."""
        if self._files.inode_at(call.file(descriptor)):
            is_known = request & 0xFFFF_FFFF in _EXTENT_REQUESTS
            call.set_result(-errno.EOPNOTSUPP if is_known else -errno.ENOTTY)

    def set_extended_attribute(
        self, call: Call, key: int, name: int = 0, base: int = AT_FDCWD, *, follow: bool = True
    ) -> None:
        """Refuse. Tools such as `cp` try to set ACLs, but only `user.` attributes hold data."""
        path = call.resolve(base, call.text_at(name), follow=follow)
        if self._files.inode_at(path, follow=follow):
            if call.text_at(key).startswith(b"user."):
                what = "tried to set an extended attribute, which its disk refused"
                self._files.disk.note_unmodelled(what)
            call.set_result(-errno.EOPNOTSUPP)
