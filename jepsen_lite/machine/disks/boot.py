"""Give processes a new boot ID, as a machine has after a power loss.

Some stores trust their unsynced data for as long as the boot ID stays the same. libmdbx is one, and
it ignores an ID that is not on procfs, so an ordinary file cannot replace it. We mount the procfs
file of the NIS domain name in its place. Each UTS namespace has its own, and can set it freely.
"""

from __future__ import annotations

import mmap
import os
import re
import uuid
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks.mounts import bind
from jepsen_lite.machine.namespaces.privileges import CLONE_NEWUTS, call_libc, step

BOOT_ID: Final = Path("/proc/sys/kernel/random/boot_id")

_DOMAIN_NAME: Final = Path("/proc/sys/kernel/domainname")
_EMPTY_DIRECTORY: Final = Path("/proc/tty/ldisc")


def new_boot_id() -> None:
    """Give this process and its future children a fresh boot ID, or raise CommandRefused.

    The process must be in a private mount namespace, such as that of `Mounts`.
    """
    name = str(uuid.uuid4()).encode()
    with step("change the boot ID"):
        call_libc("unshare", CLONE_NEWUTS)
        call_libc("setdomainname", name, len(name))
        if not BOOT_ID.samefile(_DOMAIN_NAME):
            _keep_copy_of_proc()
            bind(_DOMAIN_NAME, BOOT_ID)


class BootIds:
    """The boot ID of each node, as a UTS namespace that this process keeps open."""

    def __init__(self) -> None:
        self._namespaces: dict[str, int] = {}

    def boot(self, node: str) -> None:
        """Give *node* a new ID, or raise CommandRefused."""
        new_boot_id()
        namespace = os.open("/proc/self/ns/uts", os.O_RDONLY)
        if self._namespaces.setdefault(node, namespace) != namespace:
            os.dup2(namespace, self._namespaces[node])
            os.close(namespace)

    def nsenter(self, node: str) -> tuple[str, ...]:
        """Return the options with which nsenter gets the latest ID of *node*, now or later."""
        namespace = self._namespaces.get(node)
        return () if namespace is None else (f"--uts=/proc/{os.getpid()}/fd/{namespace}",)


def loaded_reader() -> str | None:
    """Return the name of a library in this process that may remember the current boot ID."""
    maps = os.fsdecode(Path("/proc/self/maps").read_bytes())
    for path in sorted(map(Path, set(re.findall(r"/.*\.so[.\d]*$", maps, re.MULTILINE)))):
        if path.name.startswith(("libsystemd", "libnss_", "libudev")):  # common, and no stores
            continue
        with (
            suppress(OSError),
            path.open("rb") as file,
            mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content,
        ):
            if content.find(bytes(BOOT_ID)) >= 0:
                return path.name
    return None


def _keep_copy_of_proc() -> None:
    """Keep /proc as it is now, out of sight. A rootless container needs it to mount its own."""
    with suppress(OSError):
        bind(Path("/proc"), _EMPTY_DIRECTORY, recursive=True)
        bind(_EMPTY_DIRECTORY.parent, _EMPTY_DIRECTORY.parent)
