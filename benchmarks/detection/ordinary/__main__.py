"""Run one node on the loopback interface, with its journal in the current directory."""

import argparse
import asyncio
import os
import time
from functools import partial
from pathlib import Path
from typing import get_args

from benchmarks.detection.ordinary import (
    cache,
    feed,
    ids,
    jobs,
    ledger,
    pair,
    profiles,
    shop,
    workers,
)
from benchmarks.detection.ordinary.host import Bug, Host
from benchmarks.detection.ordinary.rpc import Server
from benchmarks.detection.service.journal import Journal

SERVERS: dict[str, dict[str, type[Server]]] = {
    "ledger": {"app": ledger.App, "database": ledger.Database},
    "cache": {"app": cache.App, "database": cache.Database},
    "jobs": {"gateway": jobs.Gateway, "broker": jobs.Broker},
    "pair": {"replica": pair.Replica, "monitor": pair.Monitor},
    "ids": {"generator": ids.Generator},
    "shop": {"app": shop.App, "store": shop.Store},
    "feed": {"app": feed.App, "database": feed.Database},
    "workers": {"worker": workers.Worker, "broker": workers.Broker},
    "profiles": {"app": profiles.App, "database": profiles.Database},
}
"""The class of each role of each service."""

_LOOPBACK = "127.0.0.1"
_LINE_BYTES = 2**24


async def main() -> None:
    """Parse the arguments and serve."""
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("service", choices=SERVERS)
    add("role")
    add("--name", required=True)
    add("--port", type=int, action="append", required=True)
    add("--peer", nargs=3, action="append", default=[], metavar=("NAME", "ROLE", "PORT"))
    add("--bug", choices=get_args(Bug))
    options = parser.parse_args()
    roles = SERVERS[options.service]
    if options.role not in roles:
        parser.error(f"the role must be one of {', '.join(roles)}")
    ports = {name: int(port) for name, _, port in options.peer}
    host = Host(
        name=options.name,
        peers={name: role for name, role, _ in options.peer},
        bug=options.bug,
        incarnation=os.urandom(8).hex(),
        journal=Journal(Path("journal")),
        connect=lambda name: asyncio.open_connection(_LOOPBACK, ports[name], limit=_LINE_BYTES),
        time_of_day=time.time,
        log=partial(print, flush=True),
    )
    server = roles[options.role](host)
    listeners = [
        await asyncio.start_server(server.serve, _LOOPBACK, port, limit=_LINE_BYTES)
        for port in options.port
    ]
    host.log(f"{options.role} started")
    await asyncio.gather(server.background(), *(one.serve_forever() for one in listeners))


if __name__ == "__main__":
    asyncio.run(main())
