"""Runs a real etcd for a test, if it is installed."""

from __future__ import annotations

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from subprocess import DEVNULL, PIPE

import anyio
import pytest

from tests.huffleraft.raftstore.stores import TIMEOUT
from tests.support.ports import free_addresses

ETCD = shutil.which("etcd")

needs_etcd = pytest.mark.skipif(ETCD is None, reason="there is no etcd here")


@asynccontextmanager
async def etcd(directory: Path) -> AsyncIterator[str]:
    """Yield the URL of a single etcd, which keeps its data in *directory*."""
    client, peer = (f"http://{address}" for address in free_addresses(2))
    options = {
        "name": "alone",
        "data-dir": str(directory),
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": f"alone={peer}",
    }
    command = [ETCD, *(f"--{name}={value}" for name, value in options.items())]
    async with await anyio.open_process(command, stdout=DEVNULL, stderr=PIPE) as process:
        assert process.stderr is not None
        try:
            output = b""
            with anyio.fail_after(TIMEOUT):
                while b"ready to serve client requests" not in output:
                    output += await process.stderr.receive()
            yield client
        finally:
            process.terminate()
