"""How reliably `every-message` finds a message again: `python -m benchmarks.message_keys [SYSTEM]`.

It traces an idle cluster, and then writes to its leader several times. The values differ in length,
and every third write opens a new connection. Each key of each write is then looked up in the trace
of every other write. It is *found* if it matches, and *right* if that message belongs to the other
write too, as `operation_keys` sees it.
"""

from __future__ import annotations

import argparse
import asyncio
import tempfile
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from http.client import HTTPConnection, HTTPSConnection
from itertools import permutations
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, TypeAlias

from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.proxy.messages.background import operation_keys
from jepsen_lite.machine.proxy.messages.keys import Message, Search
from jepsen_lite.machine.proxy.network import Network, TraceableNetwork
from jepsen_lite.targets.huffleraft.cluster import Cluster, ClusterConfig

SYSTEMS = ("etcd", "huffleraft", "huffleraft-tls", "redis", "postgres")
WRITES = 20
IDLE_SECONDS = 3.0
TAIL_SECONDS = 0.23

System: TypeAlias = tuple[Network, Callable[[str, bool], Awaitable[None]]]
"""A network, and a function that writes a value, if asked on a new connection."""


@asynccontextmanager
async def shipped(name: str, folder: Path) -> AsyncIterator[System]:
    """Run the shipped target *name*, without polling for its leader."""
    kind = resolve_name(f"jepsen_lite.targets.{name}:{name.title()}")
    target = kind()
    async with CommandCluster.start(target, 1 if name == "postgres" else 3, folder) as cluster:
        await cluster.ready(60)
        await asyncio.sleep(IDLE_SECONDS)  # PostgreSQL has no `ready`.
        await cluster.refresh()
        node = cluster.members[cluster.leader() or "n1"]
        if poller := cluster._poller:  # noqa: SLF001  # Its requests resemble a client's.
            await poller.stop()
        client: Any = target.client(node)
        if name == "postgres":
            client.setup("register")

        async def write(value: str, reconnects: bool) -> None:
            nonlocal client
            if reconnects:
                client.close()
                client = target.client(node)
            await asyncio.to_thread(client.write, "key", value)

        yield cluster.proxy, write
        client.close()


@asynccontextmanager
async def huffleraft(name: str, folder: Path) -> AsyncIterator[System]:
    """Run huffleraft, with TLS if *name* says so."""
    config = ClusterConfig(size=3, tls=name.endswith("tls"))
    async with Cluster.start(config, folder) as cluster:
        await cluster.ready(60)
        address, transport = cluster.addresses[cluster.leader() or "n1"], cluster.transport
        tls, headers = transport.context, {"Authorization": f"Bearer {transport.token}"}
        http = HTTPSConnection(address, context=tls) if tls else HTTPConnection(address)

        def put(value: str, reconnects: bool) -> None:
            if reconnects:
                http.close()
            http.request("PUT", "/v1/kv/key", value.encode(), headers if transport.token else {})
            response = http.getresponse()
            body = response.read()
            assert response.status < 300, body

        yield cluster.proxy, lambda value, reconnects: asyncio.to_thread(put, value, reconnects)
        http.close()


async def measure(name: str, folder: Path) -> None:
    """Trace the system *name*, and print its keys and figures."""
    start = huffleraft if name.startswith("huffleraft") else shipped
    async with start(name, folder) as (proxy, write):
        assert isinstance(proxy, TraceableNetwork)
        await write("warm", True)
        await asyncio.sleep(IDLE_SECONDS)
        await proxy.trace()
        await asyncio.sleep(IDLE_SECONDS)
        idle, traces = await proxy.traced(), []
        for number in range(WRITES):
            await proxy.trace()
            await write(str(7**number), number % 3 == 2)
            await asyncio.sleep(TAIL_SECONDS)
            traces.append(await proxy.traced())
    print(f"{name}: {len(idle) / IDLE_SECONDS:.0f} idle messages a second")
    score(idle, traces)


def score(idle: Sequence[Message], traces: Sequence[Sequence[Message]]) -> None:
    """Print how many writes had each key, and how often keys were found again."""
    keyed = [operation_keys(idle, trace) for trace in traces]
    counts = Counter(key for keys in keyed for key in keys)
    for key, times in counts.items():
        print(f"  {times:3} {key}")
    for name, least in (("all keys", 0), ("the keys of most writes", len(traces) / 2)):
        tried = found = right = 0
        for first, second in permutations(range(len(traces)), 2):
            for key in (one for one in keyed[first] if counts[one] > least):
                message = next(filter(Search(key).finds, traces[second]), None)
                tried += 1
                found += message is not None
                right += message in keyed[second].values()
        print(f"  {name}: {found / tried:.1%} found, {right / tried:.1%} right", flush=True)


def main() -> None:
    """Measure the systems on the command line, or all."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", nargs="?", choices=SYSTEMS)
    chosen = parser.parse_args().system
    for name in [chosen] if chosen else SYSTEMS:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder).chmod(0o755)  # PostgreSQL may run as another user.
            asyncio.run(measure(name, Path(folder)))


if __name__ == "__main__":
    main()
