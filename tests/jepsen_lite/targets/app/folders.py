"""Folders with applications."""

import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from tests.jepsen_lite.targets.app import shop


@cache
def _can_isolate():
    command = ["unshare", "--map-root-user", "--net", "--mount", "true"]
    return shutil.which("unshare") and not subprocess.run(command, check=False).returncode


def require_isolation():
    if not _can_isolate():
        pytest.skip("this machine has no user namespaces")


def shop_in(folder, **variables):
    """Write the shop's folder, with the *variables* in its `.env`."""
    require_isolation()
    folder.mkdir(exist_ok=True)
    shutil.copy(shop.__file__, folder)
    (folder / "Procfile").write_text(f"web: {sys.executable} shop.py\n")
    (folder / ".env").write_text("".join(f"{name}={value}\n" for name, value in variables.items()))
    return folder


def contents_of(folder: Path):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
