"""The command that a message recommends for a missing library."""

import shutil
import sys
from importlib.util import find_spec

from huffleraft.system.platforms import shell_command


def install_command(*arguments: str) -> str:
    """Return the form of `pip install ARGUMENTS` that installs into the running environment.

    The `pip` on the PATH may belong to another environment, and those that uv creates have none.
    Name the library itself, and never an extra of huffleraft, which is not on any package index.
    """
    if find_spec("pip"):
        installer = [sys.executable, "-m", "pip", "install"]
    elif shutil.which("uv"):
        installer = ["uv", "pip", "install", "--python", sys.executable]
    else:
        installer = ["pip", "--python", sys.executable, "install"]
    return shell_command([*installer, *arguments])
