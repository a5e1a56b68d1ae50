"""Tell whether a process of the application has started, and if not, why."""

from __future__ import annotations

import os
import stat
import subprocess
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite import Node, TargetError
from jepsen_lite.machine.cluster.logs import describe_log
from jepsen_lite.run.progress import Progress
from jepsen_lite.support.values import join_names, printable
from jepsen_lite.targets.app.http import Call, send
from jepsen_lite.targets.app.sandbox.launch import PID_NOTE, Launch, launcher
from jepsen_lite.targets.app.session import FAILURES

_FAILED_STARTS_MAX: Final = 2

_WORKER_SECONDS: Final = 3.0
"""A worker has no port, so it counts as started once it has stayed up this long."""

_LISTENING: Final = "0A"


class Starts:
    """Follows the starts of the Procfile's processes, and shows what they are waiting for."""

    def __init__(self, *, is_isolated: bool) -> None:
        self._is_isolated = is_isolated
        self._starts: Counter[Path] = Counter()
        self._has_been_up: set[Path] = set()
        self._progress, self._status = Progress(), ""

    def report_to(self, progress: Progress) -> None:
        """Use *progress* from now on."""
        self._progress, progress.detail = progress, lambda: self._status

    def say(self, line: str) -> None:
        """Print *line*, which may quote the application."""
        self._progress.say(printable(line))

    def show(self, status: str) -> None:
        """Put *status* into the progress line."""
        self._status = printable(status)

    def note(self, node: Node) -> None:
        """Note that *node* is being started."""
        self._starts[node.dir] += 1

    def is_ready(self, node: Node) -> bool:
        """Return whether *node* is up. Raise `TargetError` if it cannot start at all."""
        is_new = node.dir not in self._has_been_up
        if is_new and self._starts[node.dir] > _FAILED_STARTS_MAX:
            log = describe_log(node.role, node.dir.with_name("log"))
            if node.role == "web":
                raise TargetError(f"web exits before it responds. {log}")
            raise TargetError(
                f"{node.role} exits as soon as it has started. {log}\nIf it is not meant to keep "
                f"running, give --without {node.role}"
            )
        if node.role == "web":
            self._require_response(node)
        elif is_new and not _has_stayed_up(node):
            return False
        self._has_been_up.add(node.dir)
        return True

    def _require_response(self, web: Node) -> None:
        try:
            send(web, Call("GET", "/favicon.ico"), {})
        except FAILURES:
            if not (self._is_isolated and (ports := _other_ports(web))):
                raise ConnectionError("web does not respond on $PORT at 127.0.0.1") from None
            problem = f"web listens on port {join_names(ports, 'and')}, but not on $PORT"
            if problem != self._status and web.dir not in self._has_been_up:
                self.say(problem)
            self.show(problem)
            raise ConnectionError(problem) from None
        self.show("")


def _has_stayed_up(node: Node) -> bool:
    note = node.dir / PID_NOTE
    return bool(_pid_of(node)) and time.time() - note.stat().st_mtime > _WORKER_SECONDS


def _pid_of(node: Node) -> int | None:
    """Return the process id of the shell command of *node*, if that is running."""
    with suppress(OSError, ValueError):
        os.kill(pid := int((node.dir / PID_NOTE).read_text("ascii")), 0)
        return pid
    return None


def _other_ports(web: Node) -> list[str]:
    """Return the ports on which the isolated *web* listens, unless its own is among them."""
    ports: set[int] = set()
    for table in ("tcp", "tcp6"):
        with suppress(OSError):
            process = Path(f"/proc/{_pid_of(web)}")
            # It is on the machine's network until it has isolated itself.
            if not (process / "ns/net").samefile("/proc/self/ns/net"):
                rows = map(str.split, (process / "net" / table).read_text("ascii").splitlines())
                ports |= {int(row[1][-4:], 16) for row in rows if row[3] == _LISTENING}
    ports -= {peer.public["client"] for peer in web.peers}  # The relay listens for the services.
    return [] if web.listen["client"] in ports else list(map(str, sorted(ports)))


def require_isolation(web: Node, launch: Launch) -> None:
    """Raise `TargetError` unless *launch* can start a command."""
    trial = subprocess.run(
        launcher("a trial", "true"),
        cwd=web.dir,
        env=os.environ | launch.environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    if not trial.returncode:
        return
    advice = (
        "Isolation needs Linux 5.12 with user namespaces. To let the application reach your real "
        "files and servers instead, give --no-isolation"
    )
    for path in (Path(launch.folder), web.dir.resolve()) if os.geteuid() == 0 else ():
        for private in filter(_is_closed_to_root, (path, *path.parents)):
            advice = (
                f"In isolation, root cannot enter {private}, which belongs to another user. Run "
                "this as its owner, without sudo, or move the application and --runs elsewhere"
            )
    raise TargetError(f"{trial.stderr.strip()}\n{advice}")


def _is_closed_to_root(directory: Path) -> bool:
    """Root has no power over the files of a user whom its user namespace does not map."""
    status = directory.stat()
    return status.st_uid != 0 and not status.st_mode & stat.S_IXOTH
