"""Gain the privileges to create namespaces, as root or as an ordinary user."""

from __future__ import annotations

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from jepsen_lite.machine.namespaces.obstacles import nsenter_path, remedy
from jepsen_lite.machine.proxy.server import CommandRefused

CAP_NET_ADMIN: Final = 1 << 12
CAP_SYS_PTRACE: Final = 1 << 19
CAP_SYS_ADMIN: Final = 1 << 21

CLONE_NEWNS: Final = 0x0002_0000
CLONE_NEWUTS: Final = 0x0400_0000
CLONE_NEWUSER: Final = 0x1000_0000
CLONE_NEWNET: Final = 0x4000_0000


def find_nsenter() -> str:
    """Return the path of nsenter. Raise CommandRefused if it is not installed."""
    nsenter = nsenter_path()
    if nsenter is None:
        raise CommandRefused(f"nsenter is not installed. {remedy()}")
    return nsenter


def is_root_with(capabilities: int) -> bool:
    """Return whether this process is root and has the *capabilities*, unlike in most containers."""
    effective = Path("/proc/self/status").read_text().partition("CapEff:")[2].split()[0]
    return os.geteuid() == 0 and int(effective, 16) & capabilities == capabilities


def create_user_namespace() -> None:
    """Move this process to a user namespace in which it keeps its ids and has all capabilities."""
    user, group = os.geteuid(), os.getegid()
    with step("create a user namespace"):
        call_libc("unshare", CLONE_NEWUSER)
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")


def user_namespace_options() -> tuple[str, ...]:
    """Return the options with which nsenter joins the user namespace of this process."""
    return f"--user=/proc/{os.getpid()}/ns/user", "--preserve-credentials"


@contextmanager
def step(action: str) -> Iterator[None]:
    """Turn an OSError into a message that names the *action* and explains how to allow it."""
    try:
        yield
    except OSError as error:
        raise CommandRefused(f"cannot {action} ({error.strerror}). {remedy()}") from error


def call_libc(function: str, *arguments: object) -> int:
    """Make a system call that the `os` module lacks. Raise OSError if it fails."""
    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments)
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
