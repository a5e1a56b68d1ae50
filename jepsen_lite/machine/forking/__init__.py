"""Start a Python program quickly, by forking a process that has already imported its modules.

The harness uses `client`, and `server` is that process. This works only on Linux.
"""

from typing import Final

SERVER: Final = f"{__name__}.server"
