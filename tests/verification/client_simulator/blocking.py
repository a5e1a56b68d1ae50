"""A workload of `SyncClient` requests and watches, run on the simulation's only thread.

It does not use locks, because `SyncClient` needs a second thread to renew them.
"""

import time
from contextlib import suppress

from huffleraft.client import SyncClient, sync_transport
from huffleraft.system import readiness
from tests.verification.client_simulator.blocking_sockets import SELECT, BlockingSocket
from tests.verification.client_simulator.watches import Cursor, draw_keys, draw_start


class _Awaitable:
    """Wraps a `SyncClient` in async methods, so that it can run the workload for `Client`."""

    def __init__(self, client):
        self._client = client

    def __getattr__(self, name):
        async def call(*arguments, **options):
            return getattr(self._client, name)(*arguments, **options)

        return call


def use_sync_client(world, requests):
    """Make some requests with a new client, and follow a watch for a few seconds."""
    sync_transport._connected, readiness.select = BlockingSocket, SELECT
    rng = world.rng()
    with SyncClient(world.endpoints) as client:
        for _ in range(rng.choice([0, 5, 20])):
            with suppress(StopIteration):  # it never suspends
                requests.request(_Awaitable(client), rng).send(None)
            world.counts["SyncClient: request"] += 1
            time.sleep(rng.uniform(0, 0.05))
        _watch(world, client, rng)
    time.sleep(0.1)


def _watch(world, client, rng):
    asked = {**draw_keys(rng), "after": draw_start(rng, world.log)}
    cursor = Cursor(world, "a SyncClient's watch", **asked)
    with cursor.checking_errors():
        changes = client.watch(**asked)
        cursor.has_started()
        for _ in range(rng.randint(1, 4)):
            time.sleep(rng.uniform(0, 1))
            for _ in range(20):
                if cursor.pending():
                    with cursor.waiting():
                        cursor.deliver(next(changes))
                    world.counts["SyncClient: change delivered"] += 1
