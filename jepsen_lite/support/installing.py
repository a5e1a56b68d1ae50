"""The same as `huffleraft.system.installing`, which the generic parts may not import."""

import shlex
import shutil
import sys
from importlib.util import find_spec


def install_command(*arguments: str) -> str:
    """Return the form of `pip install ARGUMENTS` that installs into the running environment."""
    if find_spec("pip"):
        installer = [sys.executable, "-m", "pip", "install"]
    elif shutil.which("uv"):
        installer = ["uv", "pip", "install", "--python", sys.executable]
    else:
        installer = ["pip", "--python", sys.executable, "install"]
    return shlex.join([*installer, *arguments])
