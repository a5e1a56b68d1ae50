"""Choose between the two ways to record a program: FUSE and ptrace."""

from __future__ import annotations

import os
import uuid
from collections.abc import Callable
from contextlib import closing
from functools import cache, partial
from pathlib import Path
from typing import Final

from jepsen_lite.crashes import recorder, traced
from jepsen_lite.crashes.recorder import Take
from jepsen_lite.crashes.sandbox import Sandbox
from jepsen_lite.errors import FaultUnavailable
from jepsen_lite.machine.disks.mounts import Mounts
from jepsen_lite.machine.namespaces.obstacles import fuse_device
from jepsen_lite.machine.probe import why_syncs_are_unseen
from jepsen_lite.machine.tracing import self_test

_FIRST_BOOT: Final = str(uuid.uuid4())
_SECOND_BOOT: Final = str(uuid.uuid4())


def choose(wanted: str = "auto") -> str:
    """Return "fuse" or "ptrace". Raise FaultUnavailable if no *wanted* recorder works here."""
    problems = []
    if wanted != "ptrace":
        if not (why := _why_no_fuse(fuse_device())):
            is_blind = wanted == "auto" and _fuse_misses_syncs()
            return "ptrace" if is_blind and not self_test.obstacle() else "fuse"
        problems.append(why)
    if wanted != "fuse":
        if not (why := self_test.obstacle()):
            return "ptrace"
        problems.append(f"--recorder ptrace does not work on this machine: {why}")
    raise FaultUnavailable("\n".join(problems))


def record_with(wanted: str, *, after_crash: bool = False) -> Callable[..., Take]:
    """Return the function `record` of the *wanted* recorder.

    Checks are not traced, and so may have the machine's own boot ID. The traced programs before
    them get other IDs: one for the setup and the run, and another *after_crash*.
    """
    if choose(wanted) == "fuse":
        return recorder.record
    return partial(traced.record, boot_id=_SECOND_BOOT if after_crash else _FIRST_BOOT)


@cache
def _fuse_misses_syncs() -> bool:
    return why_syncs_are_unseen() is not None


@cache
def _why_no_fuse(_device: str) -> str | None:
    def mount(mounts: Mounts | None, _: None) -> None:
        assert mounts is not None
        os.close(mounts.mount(Path("/dev")))  # Any directory would do, because this is private.

    with closing(Sandbox(mount, needs_mounts=True)) as sandbox:
        sandbox.submit(None)
        try:
            sandbox.result()
        except FaultUnavailable as error:
            return str(error).replace("a crash test does", "--recorder fuse does", 1)
    return None
