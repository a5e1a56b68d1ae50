"""Start and stop PostgreSQL servers, each managed by its own Patroni process."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from importlib.util import find_spec
from pathlib import Path

HOST = "127.0.0.1"
SETTINGS = Path(__file__).with_name("patroni.yml")
PROGRAMS = [os.environ["PATH"], *map(str, Path("/usr/lib/postgresql").glob("*/bin"))]
"""The directories to search for PostgreSQL's programs, which Debian does not put on the PATH."""
USER = "postgres" if os.geteuid() == 0 else None
"""PostgreSQL refuses to run as root, so if we are root, all processes run as this user."""
INHERITED = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("PATRONI", "PG", "ETCD", "HUFFLERAFT_"))
    if not name.lower().endswith("_proxy")
}
"""Our environment, without the variables that would lead the processes to other servers."""


class Database:
    """A PostgreSQL server and its Patroni. Creating the object starts them."""

    def __init__(self, name: str, folder: Path, port: int, **settings: str) -> None:
        """Patroni's API listens on *port* + 10. *settings* are extra environment variables."""
        self.name = name
        self.folder = folder / name
        self.port = port
        self.api = f"{HOST}:{port + 10}"
        self._variables = {
            "PATRONI_NAME": name,
            "PATRONI_RESTAPI_LISTEN": self.api,
            "PATRONI_RESTAPI_CONNECT_ADDRESS": self.api,
            "PATRONI_POSTGRESQL_LISTEN": f"{HOST}:{port}",
            "PATRONI_POSTGRESQL_CONNECT_ADDRESS": f"{HOST}:{port}",
            "PATRONI_POSTGRESQL_DATA_DIR": str(self.folder),
            "PATRONI_POSTGRESQL_PGPASS": f"{self.folder}.pgpass",
            "PATRONI_POSTGRESQL_BIN_DIR": str(Path(_program("initdb")).resolve().parent),
            **settings,
        }
        self.start()

    def start(self) -> None:
        """Start Patroni. It reuses the data directory if there is one."""
        command = [sys.executable, "-m", "patroni", str(SETTINGS)]
        self.patroni = start(command, self.folder.with_suffix(".log"), self._variables)

    def is_primary(self) -> bool:
        """Return whether this server is the primary."""
        return self._is("primary")

    def can_take_over(self) -> bool:
        """Return whether this server is the synchronous standby, which has every commit."""
        return self._is("sync")

    def _is(self, role: str) -> bool:
        connection = HTTPConnection(self.api, timeout=2)
        try:
            connection.request("GET", f"/{role}")
            return connection.getresponse().status == 200
        except (OSError, HTTPException):
            return False
        finally:
            connection.close()

    def processes(self) -> tuple[int, int]:
        """Return the process IDs of Patroni and PostgreSQL. Both must be running.

        Killing both simulates the loss of their machine.
        """
        pid, *_ = (self.folder / "postmaster.pid").read_text("ascii").split()
        return self.patroni.pid, int(pid)

    def end(self) -> None:
        """Stop Patroni and PostgreSQL immediately. Their data is no longer needed."""
        with suppress(ProcessLookupError):
            os.killpg(self.patroni.pid, signal.SIGKILL)  # also kills Patroni's helper processes
        self.patroni.wait()
        stop = [_program("pg_ctl"), "stop", "--mode=immediate", f"--pgdata={self.folder}"]
        subprocess.run(stop, user=USER, env=INHERITED, capture_output=True, check=False)


@contextmanager
def own_folder() -> Iterator[Path]:
    """Create a temporary directory owned by the user that the processes run as."""
    with tempfile.TemporaryDirectory(prefix="huffleraft-patroni-") as folder:
        if USER:
            shutil.chown(folder, USER)
        yield Path(folder)


def start(
    command: Sequence[str], log: Path, variables: Mapping[str, str] | None = None
) -> subprocess.Popen[bytes]:
    """Start *command* with its output appended to *log*. It runs in the log file's directory."""
    with log.open("ab") as output:
        return subprocess.Popen(
            command,
            cwd=log.parent,
            env={**INHERITED, **(variables or {})},
            user=USER,
            group=USER,
            extra_groups=[] if USER else None,
            process_group=0,  # so that Ctrl-C reaches only the parent process
            stdout=output,
            stderr=output,
        )


def missing() -> str | None:
    """Return a message about a missing prerequisite, or None if nothing is missing."""
    if not _program("initdb"):
        return "PostgreSQL is missing; install it (Debian: apt install postgresql)"
    if not find_spec("patroni"):
        return "Patroni is missing; `huffleraft examples patroni` prints how to install it"
    if USER and not _can_run(USER):
        return f"PostgreSQL does not run as root, and user {USER} cannot run {sys.executable}"
    return None


def _can_run(user: str) -> bool:
    """Return whether *user* exists and can run Python with Patroni and huffleraft."""
    command = [sys.executable, "-c", "import huffleraft, patroni"]
    try:
        return (
            subprocess.run(command, user=user, cwd="/", capture_output=True, check=False).returncode
            == 0
        )
    except (LookupError, OSError):
        return False


def _program(name: str) -> str:
    return shutil.which(name, path=os.pathsep.join(PROGRAMS)) or ""
