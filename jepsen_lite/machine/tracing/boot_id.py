"""Show the traced programs another boot ID. `disks.boot` explains why, and needs namespaces for it.

An `open` of the ID is sent to a temporary file, and `fstatfs` reports that this file is on procfs.
"""

from __future__ import annotations

import os
import tempfile
from contextlib import suppress
from struct import pack
from typing import Final

from jepsen_lite.machine.disks.boot import BOOT_ID
from jepsen_lite.machine.tracing.call import Call
from jepsen_lite.machine.tracing.steps import Run, Steps, has_failed

_PREFIX: Final = "jepsen-lite-boot-id-"
_PROC_SUPER_MAGIC: Final = 0x9FA0


class BootId:
    """Gives programs the boot ID *text*, or the real one if that is None."""

    def __init__(self, text: str | None) -> None:
        self._text = text
        self._was_opened = False

    def open(self, call: Call, base: int, name: int) -> Steps:
        """Handle an `open` that changes no file."""
        if self._text is None or not _is_boot_id(call, base, name):
            return
        self._was_opened = True
        with tempfile.NamedTemporaryFile(prefix=_PREFIX, buffering=0) as file:
            file.write(f"{self._text}\n".encode())
            os.fchmod(file.fileno(), 0o444)
            # We borrow the memory below the stack pointer, and put its content back afterwards.
            path = os.fsencode(file.name) + b"\0"
            index, address = 0 if call.name == "open" else 1, call.stack - len(path)
            call.borrow(address, path)
            call.set_argument(index, address)
            result = yield Run.ALONE
        if result is not None:
            call.restore()
            if has_failed(result):
                raise OSError(-result, "it could not be given a new boot ID")

    def is_behind(self, call: Call, descriptor: int) -> bool:
        """Return whether *descriptor* refers to the temporary file."""
        return self._was_opened and _PREFIX.encode() in os.readlink(call.file(descriptor))

    def describe_file_system(self, call: Call, buffer: int) -> Steps:
        """Handle `fstatfs` on the temporary file."""
        if (yield Run.ALONE) == 0:
            call.write(buffer, pack("q", _PROC_SUPER_MAGIC))


def _is_boot_id(call: Call, base: int, name: int) -> bool:
    with suppress(OSError):
        if (text := call.text_at(name)).endswith(b"boot_id"):
            return os.path.samefile(call.resolve(base, text, follow=True), BOOT_ID)
    return False
