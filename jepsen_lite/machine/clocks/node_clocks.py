"""`Clocks`: one wall clock for each node, which differs from the machine's by an offset."""

from __future__ import annotations

import os
import re
import shutil
import tempfile
import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from jepsen_lite.errors import TargetError
from jepsen_lite.machine.clocks.library import NAME, SETTINGS, adapted_library
from jepsen_lite.machine.clocks.readers import await_reader
from jepsen_lite.machine.clocks.servers import is_server, port_owners, why_unreachable
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.folders import in_use
from jepsen_lite.support.visibility import HIDDEN, HIDDEN_REMEDY, is_hidden

FAULT: Final = "clock-jump"
NOT_READ: Final = Gap(
    GapCode.NOT_APPLICABLE,
    FAULT,
    "no server was seen reading its wall clock",
)

_PREFIX: Final = "jepsen-clocks-"


class Clocks:
    """The clocks of a run. *folder* holds the library, and a file with each node's offset."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.library = folder / NAME
        self.problem: str | None = None
        """Why the clocks cannot be tested. If it is set, nodes start without libfaketime."""
        self.problem_code = GapCode.OUT_OF_REACH
        """Tells a `problem` of the machine from one of the target."""
        self.replaces_malloc = False
        """Whether the nodes get the C library's `malloc` instead of one that they link to."""
        self._owners: dict[str, set[int] | None] = {}

    def environment(self, node: str, own: Mapping[str, str]) -> dict[str, str]:
        """Return the variables to add for *node*, including the target's *own*."""
        given = {**os.environ, **own}
        preloaded = given.get("LD_PRELOAD", "")
        if "libfaketime" in preloaded or any(name.startswith("FAKETIME") for name in given):
            self.problem = "the nodes' environment already has settings of libfaketime"
        if self.problem is not None:
            return dict(own)
        if not self._file(node).exists():
            self.set_offset(node, 0)
        libraries = (preloaded, str(self.library), "libc.so.6" * self.replaces_malloc)
        return {
            **own,
            **SETTINGS,
            "LD_PRELOAD": ":".join(filter(None, libraries)),
            "FAKETIME_TIMESTAMP_FILE": str(self._file(node)),
        }

    def set_offset(self, node: str, seconds: float) -> None:
        """Put the clock of *node* ahead of the machine's by *seconds*, which may be negative."""
        new = self._folder / "new"
        # The node would read a decimal point according to its locale.
        new.write_text(f"{round(seconds * 1000):+d}e-3\n", encoding="ascii")
        new.chmod(0o644)
        new.replace(self._file(node))

    def why_unreachable(
        self, node: str, parents: Mapping[int, int], ports: Collection[int]
    ) -> Gap | None:
        """Return why *node* would not notice a jump, or None.

        *parents* maps each of its processes to its parent, and it listens on *ports*.
        """
        return self._obstacle(parents, self._servers(node, parents, ports))

    def why_unread(
        self, node: str, parents: Mapping[int, int], ports: Collection[int], stop: threading.Event
    ) -> Gap | None:
        """Block until a server of *node* reads its clock, and return None.

        Return the reason if it cannot, or if *stop* is set first.
        """
        servers = self._servers(node, parents, ports)
        if problem := self._obstacle(parents, servers):
            return problem
        try:
            was_read = await_reader(self._file(node), lambda pid: is_server(pid, servers), stop)
        except OSError as error:
            return Gap(
                GapCode.MAY_NOT_LOOK,
                FAULT,
                f"this machine cannot watch the files in {self._folder.parent} ({error.strerror})",
                "set TMPDIR to a folder on a local file system",
            )
        return None if was_read else _hidden(parents) or NOT_READ

    def _obstacle(self, pids: Collection[int], servers: Collection[int]) -> Gap | None:
        if not servers and (hidden := _hidden(pids)):
            return hidden
        reason = why_unreachable(pids, servers, self.library)
        return Gap(GapCode.OUT_OF_REACH, FAULT, reason) if reason else None

    def _servers(self, node: str, parents: Mapping[int, int], ports: Collection[int]) -> set[int]:
        """Return the owners of *ports*, or else the childless ones, since a wrapper has a child."""
        owners = self._owners.get(node)
        if not (owners and owners <= parents.keys()):  # The search can outlast a short jump.
            owners = self._owners[node] = port_owners(parents, ports)
        return set(parents) - set(parents.values()) if owners is None else owners

    def _file(self, node: str) -> Path:
        return self._folder / f"{node}.offset"


def _hidden(pids: Collection[int]) -> Gap | None:
    if any(map(is_hidden, pids)):
        return Gap(GapCode.MAY_NOT_LOOK, FAULT, HIDDEN, HIDDEN_REMEDY)
    return None


@contextmanager
def open_clocks() -> Iterator[Clocks]:
    """Yield the clocks for one run. Raise `TargetError` if libfaketime is missing.

    Their files are not in the run folder, because a node that switches to another user must be able
    to read them, and because a path in LD_PRELOAD cannot contain a space or a colon.
    """
    library, parent = adapted_library(), _temporary_directory()
    _remove_abandoned(parent)
    folder = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=parent))
    with in_use(folder):
        try:
            clocks = Clocks(folder)
            clocks.library.write_bytes(library)
            clocks.library.chmod(0o644)
            folder.chmod(0o711)
            yield clocks
        finally:
            shutil.rmtree(folder, ignore_errors=True)


def _temporary_directory() -> Path:
    """Return a temporary directory from which libraries can be loaded, if possible by anyone."""
    names = (tempfile.gettempdir(), "/tmp", "/var/tmp")  # noqa: S108
    usable = [
        path
        for path in (Path(name).resolve() for name in names)
        if os.access(path, os.W_OK | os.X_OK)
        and not os.statvfs(path).f_flag & os.ST_NOEXEC
        and not re.search(r"[\s:$]", str(path))
    ]
    if not usable:
        raise TargetError(
            "the fault clock-jump needs a temporary directory that allows programs to run; "
            "set TMPDIR to one whose path has no space or colon"
        )
    return max(
        usable, key=lambda path: all(one.stat().st_mode & 1 for one in (path, *path.parents))
    )


def _remove_abandoned(parent: Path) -> None:
    """Delete the files of killed runs. A run locks its folder before it writes the library."""
    for folder in parent.glob(f"{_PREFIX}*"):
        with suppress(OSError):
            if folder.lstat().st_uid == os.getuid() and (folder / NAME).exists():
                with in_use(folder, alone=True):
                    shutil.rmtree(folder)
