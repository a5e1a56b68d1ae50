"""Find and signal all the processes of one node, including those that its commands have started.

A process group is not enough. PostgreSQL's children call `setsid`, and a daemon also gets a new
parent. An environment variable is not enough either, because Redis and PostgreSQL overwrite their
environment to set their process titles.

Each node therefore has a *tag*: a large random number that we store as the limit on file locks,
`RLIMIT_LOCKS`. Linux has not enforced that limit since version 2.4.25, but every child inherits it,
and /proc shows it. The tag is written to a file before the first process starts, so the processes
can be found even if the harness is killed while it starts one.

On other systems, a family consists of the process groups of its commands.
"""

from __future__ import annotations

import asyncio
import os
import re
import signal
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from math import inf
from pathlib import Path
from typing import Any, Final

from jepsen_lite.machine.cluster.process_state import ProcessStat, read_stat, signal_group
from jepsen_lite.support.processes import process_inodes

if sys.platform != "win32":
    import resource

TAG_FILE: Final = "tag"
HAS_TAGS: Final = sys.platform == "linux"
POLL_SECONDS: Final = 0.005

_RLIMIT_LOCKS: Final = 10
_SMALLEST_TAG: Final = 2**61
_LOCKS_LINE: Final = re.compile(rb"^Max file locks +(\d+)", re.MULTILINE)


class Family:
    """The processes that were started with `spawn`, and all their descendants.

    The family's tag is stored in *folder*.
    """

    def __init__(self, folder: Path) -> None:
        self._tag_file = folder / TAG_FILE
        self._tag: int | None = None
        self._groups: list[int] = []
        self._known: dict[int, int] = {}
        self._since = 0  # no process of the family is older than this

    async def spawn(
        self, command: Sequence[str], preexec_fn: Callable[[], object] | None = None, **options: Any
    ) -> asyncio.subprocess.Process:
        """Start *command*. The *options* are those of `asyncio.create_subprocess_exec`."""
        tag = self.tag()

        def prepare() -> None:
            if tag is not None:
                set_tag(tag)
            if preexec_fn is not None:
                preexec_fn()

        process = await asyncio.create_subprocess_exec(
            *command,
            # Give the command its own session, like a daemon, so that Ctrl-C in the harness's
            # terminal does not reach it. This also gets it a fair share of the CPU, because
            # Linux's autogroup scheduling divides the CPU equally among sessions.
            start_new_session=True,
            preexec_fn=prepare if tag or preexec_fn else None,
            **options,
        )
        self.adopt(process.pid)
        return process

    def tag(self) -> int | None:
        """Return the tag that a new member must set, or None if this system has no tags."""
        if self._tag is None and (tag := new_tag()) is not None:
            write_tag(self._tag_file, tag)
            self._tag = tag
        return self._tag

    def adopt(self, pid: int) -> None:
        """Add the new process *pid*, which has the `tag` and a session of its own."""
        self._groups.append(pid)
        if (stat := read_stat(pid)) is not None:
            self._known[stat.pid] = stat.birth
            self._since = self._since or stat.birth

    def members(self) -> list[ProcessStat]:
        """Return the family's living processes, oldest first."""
        found = find_processes(() if self._tag is None else (self._tag,), self._known, self._since)
        self._known = {one.pid: one.birth for one in found}
        return found

    def has_orphans(self) -> bool:
        """Return whether a process is alive although the one that started it has exited."""
        members = self.members()
        parents = {os.getpid(), *(one.pid for one in members)}
        return any(one.parent not in parents for one in members)

    async def terminate_orphans(self, may_wait: Callable[[], bool]) -> None:
        """Send SIGTERM to each process once its parent has exited, while *may_wait* is true."""
        asked: set[int] = set()
        while may_wait() and (parents := {one.pid: one.parent for one in self.members()}):
            orphans = {pid for pid, parent in parents.items() if parent not in parents} - asked
            signal_processes(sorted(orphans), signal.SIGTERM)
            asked |= orphans
            await asyncio.sleep(10 * POLL_SECONDS)

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to every process of the family, once."""
        others = [one.pid for one in self.members() if one.group not in self._groups]
        # Resume children before their parents. A wrapper such as `su` stops itself again if it
        # finds that its child is stopped.
        if number is signal.SIGCONT:
            signal_processes(others[::-1], number)
        for group in self._groups:
            signal_group(group, number)
        if number is not signal.SIGCONT:
            signal_processes(others, number)

    def stop_groups(self) -> None:
        """Send SIGSTOP to the commands' process groups, without the delay of a search."""
        for group in self._groups:
            signal_group(group, signal.SIGSTOP)

    def is_stopped(self) -> bool:
        """Return whether the kernel reports that a signal has stopped every process."""
        if not HAS_TAGS:
            return True
        members = self.members()
        # After `vfork`, a parent sleeps in state D until its child continues.
        blocked = {one.parent for one in members if one.state in "Tt"}
        return bool(members) and all(
            one.state in "TtZ" or (one.state == "D" and one.pid in blocked) for one in members
        )

    async def kill(self, within: float = 30.0) -> None:
        """Kill every process, and wait up to *within* seconds until all of them have exited."""
        self.signal(signal.SIGKILL)
        self._groups.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(within):
                # Signal them again each time, because a process may have forked in the meantime.
                while self._kill_members():  # noqa: ASYNC110  # they are not our children
                    await asyncio.sleep(POLL_SECONDS)

    def _kill_members(self) -> int:
        return signal_processes([one.pid for one in self.members()], signal.SIGKILL)


def new_tag() -> int | None:
    """Return a new tag, or None if processes cannot have one on this system."""
    if not HAS_TAGS or resource.getrlimit(_RLIMIT_LOCKS)[1] != resource.RLIM_INFINITY:
        return None
    return _SMALLEST_TAG + int.from_bytes(os.urandom(7))


def write_tag(path: Path, tag: int) -> None:
    """Store *tag* in the file *path*."""
    path.write_text(f"{tag} {_pid_namespace()}\n", encoding="ascii")


def read_tag(path: Path) -> int | None:
    """Return the tag that is stored in *path*, or None if it is unreadable.

    Also return None if the run took place in another PID namespace, such as a container. We cannot
    check whether the harness of such a run is still alive.
    """
    with suppress(OSError, ValueError):
        tag, namespace = map(int, path.read_text(encoding="ascii").split())
        if tag >= _SMALLEST_TAG and namespace == _pid_namespace():
            return tag
    return None


def set_tag(tag: int) -> int:
    """Give *tag* to this process and its future children. Return the previous tag or limit."""
    previous, hard = resource.getrlimit(_RLIMIT_LOCKS)
    resource.setrlimit(_RLIMIT_LOCKS, (tag, hard))
    return previous


def remove_tag(pid: int) -> None:
    """Take from our child *pid* the tag that it may have inherited."""
    if sys.platform == "linux":
        with suppress(OSError):
            hard = resource.getrlimit(_RLIMIT_LOCKS)[1]
            resource.prlimit(pid, _RLIMIT_LOCKS, (hard, hard))


def tag_of(pid: int) -> int | None:
    """Return the tag of process *pid*, or None if it has none or has exited."""
    try:
        found = _LOCKS_LINE.search(Path(f"/proc/{pid}/limits").read_bytes())
    except OSError:
        return None
    return None if found is None else int(found[1])


def tags_in_use() -> set[int]:
    """Return the tags of all living processes."""
    return {tag for one in _living_processes() if (tag := tag_of(one.pid)) is not None}


def find_processes(
    tags: Collection[int], known: Mapping[int, int], since: int = 0
) -> list[ProcessStat]:
    """Return the living processes of some families, oldest first.

    A process belongs to them if it has one of the *tags*, if *known* maps its PID to its start
    time, or if its parent belongs to them. The last rule finds the children of programs such as
    `su`, which reset all limits. The calling process is never included, and neither is a process
    whose start time is before *since*.
    """
    found: dict[int, ProcessStat] = {}
    for one in sorted(_living_processes(since), key=lambda one: (one.birth, one.pid)):
        if one.parent in found or known.get(one.pid) == one.birth or tag_of(one.pid) in tags:
            found[one.pid] = one
    return list(found.values())


def signal_processes(pids: Sequence[int], number: signal.Signals) -> int:
    """Send a signal to each process in *pids*, and return how many of them received it."""
    received = 0
    for pid in pids:
        with suppress(ProcessLookupError, PermissionError):
            os.kill(pid, number)
            received += 1
    return received


def kill_tree(pid: int) -> None:
    """Send SIGKILL to our child *pid* and to its descendants."""
    found = find_processes((), {pid: stat.birth}) if (stat := read_stat(pid)) else []
    signal_processes(sorted({pid, *(one.pid for one in found)}), signal.SIGKILL)


def _living_processes(since: int = 0) -> Iterator[ProcessStat]:
    """Yield every living process except this one, the kernel's, and those born before *since*."""
    if not HAS_TAGS:
        return
    own = os.getpid()
    for pid, inode in process_inodes().items():
        stat = None if since and _birth(pid, inode) < since else read_stat(pid)
        if stat is not None and stat.is_alive and stat.pid != own and not stat.is_kernel_thread:
            yield stat


@lru_cache(maxsize=1 << 15)
def _birth(pid: int, _inode: int) -> float:
    """Return the start time of a process. Reading those of a whole machine takes milliseconds."""
    stat = read_stat(pid)
    return inf if stat is None else stat.birth


def _pid_namespace() -> int:
    return Path("/proc/self/ns/pid").stat().st_ino
