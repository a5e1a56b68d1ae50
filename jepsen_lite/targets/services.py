"""PostgreSQL and Redis, as dependencies of a target. See docs/jepsen-lite/targets.md.

A target calls these methods from its own hooks, for the node that has the service's role. The
server uses that node's first port. Neither class needs a client library.
"""

# ruff: noqa: ARG002  # the methods take the arguments of a target's hooks

import os
import secrets
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from jepsen_lite import Node, TargetError
from jepsen_lite.machine.cluster.pings import POSTGRES, REDIS
from jepsen_lite.support.environment import environment_with, without
from jepsen_lite.targets.installed import find_program, version_of

__all__ = ["PostgresService", "RedisService"]

AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
AS_NOBODY += ["--inh-caps=+dac_override", "--ambient-caps=+dac_override"]
"""PostgreSQL refuses to run as root. The capability lets it enter root's private folders."""


class PostgresService:
    """One PostgreSQL server, which by default syncs every commit.

    *synchronous_commit* is the server's setting of that name. *folder* holds the version to run.
    """

    def __init__(self, *, synchronous_commit: str = "on", folder: Path | None = None) -> None:
        if synchronous_commit not in {"on", "off"}:
            raise ValueError("synchronous_commit must be on or off")
        self._synchronous_commit = synchronous_commit
        self._folder = folder
        self._password = secrets.token_hex()

    def version(self) -> str:
        """Return the server's version. Raise `TargetError` if it is not installed."""
        return version_of(self._program("postgres"))

    def prepare(self, me: Node, nodes: Sequence[Node] = ()) -> None:
        """Create an empty database in `me.dir`."""
        (me.dir / "password").touch(0o600)
        (me.dir / "password").write_text(self._password)
        command = [*self._command("initdb"), "--pgdata=pg", "--no-sync", "--no-locale"]
        command += ["--encoding=UTF8", "--username=jepsen", "--pwfile=password"]
        variables = environment_with(self.environment(me))
        result = subprocess.run(
            command, cwd=me.dir, env=variables, capture_output=True, text=True, check=False
        )
        if result.returncode:
            raise TargetError(f"initdb failed: {result.stderr.strip()}")
        (me.dir / "pg/pg_hba.conf").write_text("host all jepsen all password\n")

    def commands(self, me: Node, nodes: Sequence[Node] = ()) -> list[list[str]]:
        """Return the server's command line."""
        settings = [
            f"--listen_addresses={me.host}",
            f"--port={_first(me.listen)}",
            "--unix_socket_directories=",
            "--dynamic_shared_memory_type=mmap",  # A kill then leaves nothing in /dev/shm.
            "--deadlock_timeout=50ms",
            f"--synchronous_commit={self._synchronous_commit}",
        ]
        return [[*self._command("postgres"), "-D", "pg", *settings]]

    def environment(self, me: Node) -> dict[str, str | None]:
        """Remove your `PG*` and proxy variables. That also suits the server's clients."""
        return without("PG")

    def ready(self, node: Node) -> bool:
        """Return whether the server accepts logins. Raise `OSError` if it does not respond."""
        return POSTGRES.send(node.host, _first(node.public)).startswith(b"R")

    def url(self, node: Node) -> str:
        """Return the URL of the server on *node*, with the password that this object has chosen."""
        return f"postgresql://jepsen:{self._password}@{node.host}:{_first(node.public)}/postgres"

    def _program(self, name: str) -> str:
        """Return the path of one of the server's programs, which Debian keeps off the PATH."""
        newest_first = sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
        return find_program(name, "postgresql", newest_first, chosen=self._folder)

    def _command(self, name: str) -> list[str]:
        return [*(AS_NOBODY if os.geteuid() == 0 else ()), self._program(name)]


class RedisService:
    """One Redis server, which syncs every write. *folder* holds the version to run."""

    def __init__(self, *, folder: Path | None = None) -> None:
        self._folder = folder

    def version(self) -> str:
        """Return the server's version. Raise `TargetError` if it is not installed."""
        return version_of(self._program())

    def prepare(self, me: Node, nodes: Sequence[Node] = ()) -> None:
        """Do nothing, because Redis creates its own files."""

    def commands(self, me: Node, nodes: Sequence[Node] = ()) -> list[list[str]]:
        """Return the server's command line."""
        address = ["--bind", me.host, "--port", str(_first(me.listen))]
        address += ["--protected-mode", "no"]  # for --network namespaces
        return [[self._program(), *address, "--appendonly", "yes", "--appendfsync", "always"]]

    def environment(self, me: Node) -> dict[str, str | None]:
        """Change no variable, because Redis reads none."""
        return {}

    def ready(self, node: Node) -> bool:
        """Return whether the server has loaded its data. Raise `OSError` if it does not respond."""
        return REDIS.send(node.host, _first(node.public)).startswith(b"+PONG")

    def url(self, node: Node) -> str:
        """Return the URL of the server on *node*."""
        return f"redis://{node.host}:{_first(node.public)}"

    def _program(self) -> str:
        return find_program("redis-server", "redis-server", chosen=self._folder)


def _first(ports: Mapping[str, int]) -> int:
    return next(iter(ports.values()))
