"""Make Python flush each line that it prints into a pipe. Any Python 3 may import this module."""

import os
import stat
import sys
from contextlib import suppress

OPTION = "ignore::jepsen_lite_flush.NeverIssuedWarning"


class NeverIssuedWarning(Warning):
    """The category that `OPTION` names, so that Python imports this module when it starts."""


def flush_lines() -> None:
    """Flush standard output after each line of text or bytes, unless it goes to a file."""
    with suppress(AttributeError, OSError):  # It may be closed, or have been replaced.
        if not stat.S_ISFIFO(os.fstat(1).st_mode):
            return
        buffer, write = sys.stdout.buffer, sys.stdout.buffer.write

        def write_and_flush(data: bytes) -> int:
            size = write(data)
            if b"\n" in bytes(data):
                buffer.flush()
            return size

        sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
        vars(buffer)["write"] = write_and_flush


if __name__ == "jepsen_lite_flush":
    flush_lines()
    # The program should not see the option. Python is still iterating over the old list.
    sys.warnoptions = [option for option in sys.warnoptions if option != OPTION]
