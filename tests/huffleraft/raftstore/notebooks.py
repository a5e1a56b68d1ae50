"""Two replicated classes with the same methods, and helpers for their clusters in virtual time."""

from contextlib import asynccontextmanager

import anyio

from huffleraft import MemoryCluster, NodeSettings, Table, command, query

SETTINGS = NodeSettings(heartbeat=0.25, election_min=1.0, election_max=2.0)


class Methods:
    @command
    def put(self, key: str, value: int) -> None:
        self.notes[key] = value

    @query
    def get(self, key: str) -> int:
        return self.notes.get(key, 0)

    @query
    def divide_by(self, key: str) -> int:
        return 0 // self.notes.get(key, 1)


class Notebook(Methods):
    notes: dict[str, int]

    def __init__(self):
        self.notes = {}


class TableNotebook(Methods):
    notes: Table[int]


@asynccontextmanager
async def running(kind=Notebook, size=3, settings=SETTINGS):
    """Yield a cluster, its leader and its followers."""
    async with MemoryCluster.of_machines(kind, size, settings=settings) as cluster:
        leader = await cluster.leader()
        with anyio.fail_after(120):
            yield cluster, leader, [node for node in cluster.nodes if node is not leader]
