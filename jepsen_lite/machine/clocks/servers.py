"""Find the servers among a node's processes, and whether libfaketime can reach them."""

from __future__ import annotations

import mmap
import os
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.clocks.elf import sections

_GO_SECTIONS: Final = (b".go.buildinfo", b".note.go.buildid", b".gopclntab")
_FORKED_WITHOUT_EXEC: Final = 0x40
"""The flag PF_FORKNOEXEC in /proc/PID/stat."""


def port_owners(pids: Collection[int], ports: Collection[int]) -> set[int] | None:
    """Return those of a node's *pids* that have a socket on one of *ports*.

    Return None if there is no such socket at all.
    """
    if pids and ports and (bound := _bound_sockets(next(iter(pids)), ports)):
        return {pid for pid in pids if _sockets_of(pid) & bound}
    return None


def is_server(pid: int, servers: Collection[int]) -> bool:
    """Return whether *pid* is one of *servers*, or a fork of one that runs the same program."""
    with suppress(OSError):
        while pid not in servers:
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            if not int(fields[6]) & _FORKED_WITHOUT_EXEC:
                return False
            pid = int(fields[1])
        return True
    return False


def why_unreachable(pids: Collection[int], servers: Collection[int], library: Path) -> str | None:
    """Return why a node with the processes *pids* does not get its time from *library*, or None.

    A Go program may load the library, and even call it from C code, but Go itself never does.
    """
    for pid in sorted(pids):
        with suppress(OSError, ValueError):  # the process may have exited
            program = ascii(Path(f"/proc/{pid}/exe").readlink().name)
            if _is_go(pid):
                return f"{program} is a Go program, which reads the clock without the C library"
            if pid in servers and has_loaded(pid, str(library)) is False:
                return (
                    f"{program} did not load libfaketime; it may be linked statically, or a "
                    "wrapper may have changed LD_PRELOAD"
                )
    return None if servers else "no process that the node's commands started has its ports open"


def has_loaded(pid: int, library: str) -> bool | None:
    """Return whether *pid* has loaded a file with *library* in its path, or None if unknown."""
    with suppress(OSError):
        if mapped := Path(f"/proc/{pid}/maps").read_bytes():
            return os.fsencode(library) in mapped
    return None


def _is_go(pid: int) -> bool:
    with (
        Path(f"/proc/{pid}/exe").open("rb") as file,
        mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as data,
    ):
        return not sections(data).keys().isdisjoint(_GO_SECTIONS)


def _sockets_of(pid: int) -> set[str]:
    """Return the inode numbers of the sockets that *pid* has open."""
    found = set()
    with suppress(OSError):
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):
                if (name := str(descriptor.readlink())).startswith("socket:["):
                    found.add(name.removeprefix("socket:[").removesuffix("]"))
    return found


def _bound_sockets(pid: int, ports: Collection[int]) -> set[str]:
    """Return the inode numbers of the sockets on *ports*, in the network namespace of *pid*."""
    found = set()
    for table in ("tcp", "tcp6", "udp", "udp6"):
        with suppress(OSError):
            for line in Path(f"/proc/{pid}/net/{table}").read_text("ascii").splitlines()[1:]:
                fields = line.split()
                if int(fields[1].rpartition(":")[2], 16) in ports:
                    found.add(fields[9])
    return found - {"0"}  # a connection that no process has open
