"""Close the descriptors that a forked process has inherited."""

from __future__ import annotations

import os
from contextlib import suppress


def close_all_but(*kept: int) -> None:
    """Close each open descriptor that is not *kept*.

    In some builds of Python, `os.closerange` tries every number, and the limit can be 2**30.
    """
    for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - set(kept):  # noqa: PTH208
        with suppress(OSError):  # the listing includes its own descriptor
            os.close(descriptor)
