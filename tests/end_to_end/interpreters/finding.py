"""Find the newest Python interpreter of each kind, or install one in build/interpreters."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from docs.site import pyodide

ROOT = Path(__file__).parents[3]
BUILD = ROOT / "build" / "interpreters"
KINDS = ("cpython", "free-threaded", "pyodide", "pypy")
OLDEST = (3, 11)
TIMEOUT = 600
"""Seconds to wait for any one command."""

CPYTHON, FREE_THREADED = "3.15.1", "3.14.7"
"""The releases that are installed."""

CONDA_PACKAGES = {
    "cpython": f"python=={CPYTHON}",
    "free-threaded": f"python={FREE_THREADED}=*_cp3*t",
}
UV_REQUESTS = {"cpython": CPYTHON, "free-threaded": f"{FREE_THREADED}t", "pypy": "pypy@3.11"}
"""Each release of uv has a fixed list of downloads, and constraints.txt pins uv."""
NPM_PACKAGES = (f"pyodide@{pyodide.VERSION}", "ws@8.23.4")

IDENTIFY = """
import platform, sys, sysconfig
kind = "pyodide" if sys.platform == "emscripten" else sys.implementation.name
if sys.version_info.releaselevel == "final":
    is_free = sysconfig.get_config_var("Py_GIL_DISABLED")
    print("free-threaded" if is_free else kind, platform.python_version().rstrip("+"))
"""
"""Prints the interpreter's kind and its version of Python, or nothing for a pre-release."""


class Interpreter(NamedTuple):
    """A command that starts a Python interpreter. Instances sort by version."""

    version: tuple[int, ...]
    command: tuple[str, ...]


def run(*command):
    """Run *command* in the project's root. Report a failure if it hangs or cannot start."""
    try:
        return subprocess.run(
            command,
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return subprocess.CompletedProcess(command, 1, "", str(error))


def find(commands):
    """Return a dict with the newest supported interpreter of each kind among *commands*."""
    newest = {}
    for command in commands:
        output = run(*command, "-c", IDENTIFY).stdout
        if match := re.fullmatch(r"(\S+) (\d+\.\d+\.\d+)\n", output):
            kind, one = match[1], Interpreter(tuple(map(int, match[2].split("."))), command)
            if one.version >= OLDEST:
                newest[kind] = max(one, newest.get(kind, one))
    return newest


def installed_commands(folder):
    """Yield a command for each interpreter that `install` has put into *folder* or below it."""
    for pattern in ("bin/python", "*/bin/python", "*/*/bin/python"):
        yield from ((str(path),) for path in folder.glob(pattern))
    for pattern in ("node_modules/pyodide", "*/node_modules/pyodide"):
        yield from map(pyodide_command, folder.glob(pattern))


def system_commands():
    """Yield a command for each possible interpreter on the PATH, in pyenv and in npm."""
    paths = [Path(sys.executable)]
    for folder in map(Path, os.get_exec_path()):
        if folder.name != "shims":  # pyenv's wrappers are slow, and its versions are listed below
            paths += folder.glob("py*3*")
    for root in run("pyenv", "root").stdout.splitlines():
        paths += Path(root).glob("versions/*/bin/python3")
    named = [path for path in paths if re.fullmatch(r"(python|pypy)3(\.\d+t?)?", path.name)]
    yield from ((str(path),) for path in {path.resolve() for path in named})
    for root in run("npm", "root", "--global").stdout.splitlines():
        yield from map(pyodide_command, Path(root).glob("pyodide"))


def pyodide_command(package):
    return "node", str(Path(__file__).with_name("pyodide.cjs")), str(package)


def install_command(kind, folder, *, is_pinned):
    """Return the command that installs *kind* into *folder*. Only CPython can be unpinned."""
    if kind == "pyodide":
        return "npm", "install", "--no-audit", "--no-fund", "--prefix", folder, *NPM_PACKAGES
    conda = shutil.which("micromamba") or shutil.which("conda")
    if conda and kind in CONDA_PACKAGES:
        channel = "--override-channels", "--channel", "conda-forge"
        package = CONDA_PACKAGES[kind] if is_pinned else "python"
        return conda, "create", "--yes", "--prefix", folder, *channel, package
    uv = shutil.which("uv", path=Path(sys.executable).parent) or "uv"
    request = UV_REQUESTS[kind] if is_pinned else "cpython"
    return uv, "python", "install", "--no-bin", "--install-dir", folder, request


def folder_of(kind):
    """Return the folder for the pinned release of *kind*. A new pin gets a new folder."""
    versions = {"cpython": CPYTHON, "free-threaded": FREE_THREADED, "pyodide": pyodide.VERSION}
    return BUILD / (f"{kind}-{versions[kind]}" if kind in versions else kind)


def install(kind, folder, *, is_pinned=True):
    """Install an interpreter of this *kind* in *folder*, unless one is already there.

    Return an error message, or None on success.
    """
    if kind in find(installed_commands(folder)):
        return None
    shutil.rmtree(folder, ignore_errors=True)  # an interrupted installation may have left files
    folder.parent.mkdir(parents=True, exist_ok=True)
    command = install_command(kind, folder, is_pinned=is_pinned)
    done = run(*command)
    if kind in find(installed_commands(folder)):
        return None
    output = (done.stdout + done.stderr).strip().splitlines()[-15:]
    return "\n".join([f"`{' '.join(map(str, command))}` installed no working {kind}:", *output])
