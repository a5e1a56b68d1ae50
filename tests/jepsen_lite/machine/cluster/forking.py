"""A target whose nodes start children in every way that hides them, and a harness that dies.

python -m tests.jepsen_lite.machine.cluster.forking FOLDER MOMENT
"""

import asyncio
import os
import signal
import subprocess
import sys
from pathlib import Path

from jepsen_lite.machine.cluster.command_process import CommandProcess
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.process_state import read_stat
from jepsen_lite.target import Target

SLEEPER = "echo $$ >> pids; exec sleep 600"
WRAPPER = f"""
echo $$ >> pids
sh -c '{SLEEPER}' &
setsid sh -c '{SLEEPER}' &
(setsid env -i PATH="$PATH" sh -c '{SLEEPER}' &)
prlimit --locks=unlimited setsid sh -c '{SLEEPER}' &
wait
"""
"""Starts a child, a child in a new session, a daemon with no parent, and a child without a tag."""

PROCESSES = 6


class Forking(Target):
    def commands(self, me, nodes):
        return [["sh", "-c", WRAPPER], ["sh", "-c", SLEEPER]]

    def ready(self, node):
        return len(pids(node.dir)) >= PROCESSES


class HangsInPrepare(Forking):
    def prepare(self, me, nodes):
        child = subprocess.Popen(["sh", "-c", f"echo ready; {SLEEPER}"], cwd=me.dir)
        child.wait()


def pids(folder):
    path = folder / "pids"
    return [int(pid) for pid in path.read_text().split()] if path.exists() else []


def states(processes):
    """Return the state letter of each process that is still alive."""
    return [stat.state for stat in map(read_stat, processes) if stat and stat.is_alive]


async def eventually(condition):
    async with asyncio.timeout(60):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def main(folder, moment):
    if moment == "unrecorded":
        CommandProcess._record = lambda *_, **__: os.kill(os.getpid(), signal.SIGKILL)
    target = HangsInPrepare() if moment == "prepare" else Forking()
    async with CommandCluster.start(target, 1, folder) as cluster:
        await cluster.ready(60)
        await cluster.pause(["n1"])
        os.write(1, b"ready\n")
        await asyncio.Event().wait()


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it
    asyncio.run(main(Path(sys.argv[1]), sys.argv[2]))
