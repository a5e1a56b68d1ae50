"""Identify the caller of a connection by the process that has its socket open.

A process belongs to a node if it is in one of the node's sessions, or descends from a process that
is. PostgreSQL, for example, starts a new session for each of its children. A daemon also leaves
its parent, so it is recognized by the tag that it has inherited (see
`jepsen_lite.machine.cluster.family`).
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.proxy.callers import GONE, Arrival, Caller
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.machine.proxy.sock_diag import SocketTable
from jepsen_lite.support.processes import process_inodes

_TAG: Final = re.compile(rb"^Max file locks +(\d+)", re.MULTILINE)


class Owners:
    """Tracks the processes of each node, and finds the node that owns a socket."""

    def __init__(self, sockets: SocketTable) -> None:
        self._sockets = sockets
        self._starting: dict[str, Collection[tuple[int, int]]] = {}
        """The nodes that are starting, each with the `_processes` that were known before."""
        self._sessions: dict[int, str] = {}
        self._tags: dict[int | None, str] = {}
        self._processes: dict[tuple[int, int], str | None] = {}
        """The node of each process on the machine, or None, by its item of `process_inodes`."""
        self._unreadable: set[str] = set()

    def starting(self, node: str) -> None:
        """Record that *node* is about to have processes whose sessions are not known yet."""
        self._starting.setdefault(node, set(self._processes))

    def started(self, node: str, sessions: Sequence[int]) -> None:
        """Record the *sessions* of *node*, which replace its earlier ones."""
        older = self._starting.pop(node, ())
        others = {session: name for session, name in self._sessions.items() if name != node}
        self._sessions = others | dict.fromkeys(sessions, node)
        for tag in {_tag_of(session) for session in sessions} - {None, _tag_of(os.getpid())}:
            self._tags[tag] = node
        if sessions:  # A new process that seemed to have no node may belong to this one.
            known = self._processes.items()
            self._processes = {key: name for key, name in known if name or key in older}

    def identify(self, arrival: Arrival) -> Caller | None:
        """Return the caller of a connection, or None if it may be a node that is starting."""
        inode = self._sockets.inode(arrival.source, arrival.destination)
        if inode is None:
            return GONE
        self._refresh()
        for (pid, _), node in self._processes.items():
            if node is not None and inode in self._sockets_of(node, pid):
                return Caller(node)
        # A node may have closed the socket during the search. It must not pass as a client.
        if self._sockets.inode(arrival.source, arrival.destination) != inode:
            return GONE
        return None if self._starting else Caller(CLIENTS)

    def socket_owners(self) -> dict[int, str]:
        """Return the node of each socket that a node has open, by the socket's inode."""
        self._refresh()
        owners = {
            inode: node
            for (pid, _), node in self._processes.items()
            if node is not None
            for inode in self._sockets_of(node, pid)
        }
        # Between `fork` and `exec`, a node that is starting has the sockets of the harness.
        for inode in self._sockets_of("the harness", os.getppid()) if self._starting else ():
            owners.pop(inode, None)
        return owners

    def _refresh(self) -> None:
        """Find the node of each new process, and forget the processes that have exited."""
        inodes = process_inodes()
        known = {key: self._processes[key] for key in inodes.items() if key in self._processes}

        def node_of(pid: int) -> str | None:
            if pid not in inodes:
                return None
            key = pid, inodes[pid]
            if key not in known:
                known[key] = None
                parent, session = _parent_and_session(pid)
                known[key] = (
                    self._sessions.get(session) or node_of(parent) or self._tags.get(_tag_of(pid))
                )
            return known[key]

        for pid in inodes:
            node_of(pid)
        self._processes = known

    def _sockets_of(self, node: str, pid: int) -> Iterator[int]:
        """Yield the inodes of the sockets that process *pid* of *node* has open."""
        try:
            # A new socket usually has one of the highest descriptors.
            for descriptor in reversed(os.listdir(f"/proc/{pid}/fd")):  # noqa: PTH208  # for speed
                with suppress(FileNotFoundError):
                    name = os.readlink(f"/proc/{pid}/fd/{descriptor}")  # noqa: PTH115
                    if name.startswith("socket:["):
                        yield int(name[len("socket:[") : -1])
        except PermissionError:
            if node not in self._unreadable:
                self._unreadable.add(node)
                sys.stderr.write(
                    f"cannot read /proc/{pid}/fd of {node}. If that process is running, its "
                    "connections count as a client's, and only namespaces can cut them.\n"
                )
        except (FileNotFoundError, ProcessLookupError):
            pass  # the process has exited


def _tag_of(pid: int) -> int | None:
    """Return the tag of process *pid*, or None if it has none or has exited."""
    try:
        found = _TAG.search(Path(f"/proc/{pid}/limits").read_bytes())
    except OSError:
        return None
    return None if found is None else int(found[1])


def _parent_and_session(pid: int) -> tuple[int, int]:
    """Return the ids of the parent and the session of process *pid*, or zeros if it has exited."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        return int(fields[1]), int(fields[3])
    except (OSError, IndexError):
        return 0, 0
