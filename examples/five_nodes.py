"""Grow a cluster from one node to five, and read and write through any of them.

    python examples/five_nodes.py

The five nodes run in one program, each with its own directory and port. In production they would be
five programs on five machines, making the same calls.
"""

from __future__ import annotations

import tempfile
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import anyio

from huffleraft import RaftStore


async def main(directory: Path) -> None:
    """Grow a cluster, with the nodes' data in *directory*."""
    async with AsyncExitStack() as running:

        async def start(name: str, **options: Any) -> RaftStore:
            """Start a node that runs until the program exits."""
            opening = RaftStore.open(
                directory / name, node_id=name, listen="127.0.0.1:0", **options
            )
            return await running.enter_async_context(opening)

        async def join(name: str, *, through: RaftStore) -> RaftStore:
            """Start a node, add it via the member *through*, and return it once it can vote."""
            added = await start(name, join=through.address)
            if not await through.join(added.address):
                raise TimeoutError(f"{name} has not caught up")
            return added

        print("n1 starts as a one-node cluster.")
        n1 = await start("n1", create=True)
        for key, value in {"a": b"1", "b": b"2", "c": b"3", "d": b"4"}.items():
            await n1.set(key, value)
        await show("a", n1)
        await n1.delete("a")
        await show("a", n1)

        print("n2 and n3 join, and receive the keys that were set earlier.")
        n2 = await join("n2", through=n1)
        n3 = await join("n3", through=n1)
        await show("b", n3, n2)

        print("100 keys are set through n3, which does not have to be the leader.")
        for number in range(100):
            await n3.set(f"key-{number}", str(number).encode())
        await show("key-99", n1, n2, n3)
        await n3.delete("key-99")
        await show("key-99", n1, n2, n3)

        print("n4 joins through n3, and n5 through n2.")
        n4 = await join("n4", through=n3)
        n5 = await join("n5", through=n2)
        await show("key-42", n4, n5)

        roster = await n5.members()
        print("The voters are now:", *(member.node_id for member in roster.members))


async def show(key: str, *nodes: RaftStore) -> None:
    """Read *key* on each of *nodes*."""
    for node in nodes:
        found = await node.get(key)
        value = "nothing" if found.value is None else found.value.decode()
        print(f"  {node.node_id} reads {key}: {value}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        anyio.run(main, Path(temporary))
