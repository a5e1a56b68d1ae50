"""Runs Python programs in their own Linux network, mount and PID namespaces.

A program's network changes and leftover processes disappear when it exits.
"""

import subprocess
import sys
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from types import MappingProxyType

import pytest

ROOT = Path(__file__).parents[2]

UNSHARE = (
    *("unshare", "--user", "--map-root-user", "--net", "--mount"),
    *("--pid", "--fork", "--kill-child", "--mount-proc"),
)

PRELUDE = """
ip link set lo up
mount -t tmpfs none /run  # where `ip netns` keeps its names
printf '%s\n' "$1" > /run/hosts
mount --bind /run/hosts /etc/hosts
shift
"""


def run_in_namespaces(
    *program: str,
    setup: str = "",
    hosts: Mapping[str, str] = MappingProxyType({}),
    within: float = 150.0,
) -> str:
    """Run the shell commands *setup*, then `python PROGRAM...`, and return the output.

    *hosts* maps names to IP addresses. The test is skipped if namespaces are unavailable.
    """
    if why := _obstacle():
        pytest.skip(f"no namespaces can be made here: {why}")
    names = "\n".join(f"{ip} {name}" for name, ip in {"localhost": "127.0.0.1", **hosts}.items())
    shell = ("sh", "-ec", f'{PRELUDE}{setup}\nexec "$@"', "sh", names)
    run = subprocess.run(
        (*UNSHARE, *shell, sys.executable, *program),
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=within,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
    return run.stdout


@cache
def _obstacle() -> str:
    """Return why namespaces are unavailable, or "" if they are available."""
    command = [*UNSHARE, "sh", "-ec", PRELUDE, "sh", "", "true"]
    try:
        return subprocess.run(command, capture_output=True, text=True, check=False).stderr.strip()
    except FileNotFoundError as error:
        return str(error)
