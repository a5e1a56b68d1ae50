"""Report that the directory is on ext4, whatever it really is on. See statfs(2).

Some programs, such as libmdbx, skip their syncs on a tmpfs. They would be accused of losing data.
"""

from __future__ import annotations

import os
from struct import pack
from typing import Final

from jepsen_lite.machine.tracing.call import AT_FDCWD, Call
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.steps import Run, Steps

_EXT4_SUPER_MAGIC: Final = 0xEF53


def describe_by_name(files: Files, call: Call, name: int, buffer: int) -> Steps:
    """Handle `statfs`."""
    return describe(files, call, call.resolve(AT_FDCWD, call.text_at(name), follow=True), buffer)


def describe(files: Files, call: Call, path: bytes, buffer: int) -> Steps:
    """Handle a call that writes the `struct statfs` of *path*, which starts with the type."""
    if files.inode_of(os.stat(path)) and (yield Run.ALONE) == 0:
        call.write(buffer, pack("q", _EXT4_SUPER_MAGIC))
