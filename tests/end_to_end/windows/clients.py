"""Use one kind of client, `sync` or `asyncio`, against the cluster in the environment."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import anyio

from huffleraft import Client, SyncClient, TlsFiles

LARGE = bytes(range(256)) * 2000


def use_sync(key, endpoints, tls):
    with SyncClient(endpoints, tls=tls) as client, ThreadPoolExecutor(8) as threads:
        written = client.set(key, LARGE)
        assert client.get(key).value == LARGE
        sums = threads.map(lambda _: client.add(f"{key}-sum", 1), range(40))
        assert sorted(sums) == list(range(1, 41))
        with client.lock(f"{key}-lock"):
            client.set(key, b"locked")
        assert next(iter(client.watch(key, after=written.index))).index > written.index


async def use_async(key, endpoints, tls):
    async with Client(endpoints, tls=tls) as client:
        written = await client.set(key, LARGE)
        assert (await client.get(key)).value == LARGE
        async with anyio.create_task_group() as tasks:
            for _ in range(40):
                tasks.start_soon(client.add, f"{key}-sum", 1)
        assert (await client.get(f"{key}-sum")).value == b"40"
        async with client.lock(f"{key}-lock"):
            await client.set(key, b"locked")
        assert (await anext(aiter(client.watch(key, after=written.index)))).index > written.index


if __name__ == "__main__":
    kind, endpoints, tls = sys.argv[1], os.environ["HUFFLERAFT_ENDPOINTS"], None
    if "HUFFLERAFT_TLS_CA" in os.environ:
        names = {"authority": "CA", "certificate": "CERT", "key": "KEY"}
        tls = TlsFiles(**{k: Path(os.environ[f"HUFFLERAFT_TLS_{v}"]) for k, v in names.items()})
    if kind == "sync":
        use_sync(kind, endpoints, tls)
    else:
        anyio.run(use_async, kind, endpoints, tls, backend=kind)
