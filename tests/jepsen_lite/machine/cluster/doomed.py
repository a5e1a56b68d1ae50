"""A harness for tests to kill. It starts two fake nodes, prints its proxy's PID, and waits."""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from tests.jepsen_lite.machine.cluster.three import fake_nodes


async def main(run_folder: Path) -> None:
    async with Cluster.start(fake_nodes(2), run_folder) as cluster:
        sys.stdout.write(f"{cluster.proxy.pid}\n")
        sys.stdout.flush()
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
