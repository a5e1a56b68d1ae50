"""Ask PostgreSQL and Redis whether they are ready. Both open their ports while they recover."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.process_state import ProcessStat

TIMEOUT_SECONDS: Final = 5.0


@dataclass(frozen=True, slots=True)
class Ping:
    """A request without effects, and a part of the response while the server is recovering."""

    request: bytes
    recovering: bytes

    def send(self, host: str, port: int) -> bytes:
        """Return the start of the response, or b"" if the connection is refused or closed."""
        with (
            suppress(ConnectionError),
            socket.create_connection((host, port), TIMEOUT_SECONDS) as server,
        ):
            server.sendall(self.request)
            return server.recv(1024)
        return b""


_LOGIN: Final = b"user\0jepsen\0database\0postgres\0\0"
POSTGRES: Final = Ping(struct.pack("!IHH", 8 + len(_LOGIN), 3, 0) + _LOGIN, b"\0C57P03\0")
"""The start of a login, as `pg_isready` sends it, and the error code `cannot_connect_now`."""

REDIS: Final = Ping(b"*1\r\n$4\r\nPING\r\n", b"-LOADING")

_BY_PROGRAM: Final = {"postgres": POSTGRES, "redis-server": REDIS, "valkey-server": REDIS}


def ping_for(processes: Iterable[ProcessStat]) -> Ping | None:
    """Return the ping for the first of *processes* that is a known server."""
    for process in processes:
        with suppress(OSError, KeyError):
            return _BY_PROGRAM[Path(f"/proc/{process.pid}/comm").read_text("latin-1").strip()]
    return None
