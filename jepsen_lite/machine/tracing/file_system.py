"""Report that the directory is on ext4, whatever it really is on. See statfs(2).

Some programs, such as libmdbx, skip their syncs on a tmpfs. They would be accused of losing data.
"""

from __future__ import annotations

import os
from struct import pack
from typing import Final

from jepsen_lite.machine.disks.model import PAGE
from jepsen_lite.machine.tracing.call import AT_FDCWD, Call
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.gate import Gate
from jepsen_lite.machine.tracing.steps import Run, Steps

_EXT4_SUPER_MAGIC: Final = 0xEF53
_BLOCK_SIZE_AT, _FREE_BLOCKS_AT = 8, 24


def describe_by_name(files: Files, gate: Gate | None, call: Call, name: int, buffer: int) -> Steps:
    """Handle `statfs`."""
    path = call.resolve(AT_FDCWD, call.text_at(name), follow=True)
    return describe(files, gate, call, path, buffer)


def describe(files: Files, gate: Gate | None, call: Call, path: bytes, buffer: int) -> Steps:
    """Handle a call that writes the `struct statfs` of *path*, which starts with the type."""
    if files.inode_of(os.stat(path)) and (yield Run.ALONE) == 0:
        call.write(buffer, pack("q", _EXT4_SUPER_MAGIC))
        if gate and (pages := gate.free_pages()) is not None:
            blocks = pages * PAGE // call.number_at(buffer + _BLOCK_SIZE_AT)
            call.write(buffer + _FREE_BLOCKS_AT, pack("2q", blocks, blocks))
