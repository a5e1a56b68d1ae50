"""Real disks for tests, and programs that run on them."""

import asyncio
import sys
from contextlib import asynccontextmanager, suppress

import pytest

from jepsen_lite.machine.disks.client import (
    open_disks,
    watching_syncs,
    why_unavailable,
    why_untraceable,
)
from jepsen_lite.plan import CrashModel

TIMEOUT = 60.0

PRELUDE = """
import ctypes, errno, fcntl, mmap, os, signal, socket, sys
def say(*words): print(*words, flush=True)
"""


def require_disks(*, traced=False):
    """Skip the test on a machine without FUSE, or without ptrace."""
    if (why := why_untraceable() if traced else why_unavailable()) is not None:
        pytest.skip(why)


class Machine:
    """The disk of the node n1, and the programs that were started on it."""

    def __init__(self, disks, directory):
        self.disks = disks
        self.directory = directory
        self.processes = []

    async def start(self, program, *arguments):
        """Start a Python *program*, which stays alive after its last line."""
        command = [sys.executable, "-I", "-S", "-c", f"{PRELUDE}{program}\ninput()", *arguments]
        with watching_syncs(self.disks, "n1") as prepare:
            process = await asyncio.create_subprocess_exec(
                *self.disks.wrap("n1", command),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.STDOUT,
                preexec_fn=prepare,
            )
        self.processes.append(process)
        return process

    async def run(self, program, *arguments):
        """Run *program* to its last line, and return the process, which is still alive."""
        process = await self.start(f"{program}\nsay('done')", *arguments)
        line = await next_line(process)
        assert line == "done", f"{line}\n{(await process.communicate(b''))[0].decode()}"
        return process

    async def lose_power(self, seed=0, image="image"):
        await self.disks.freeze(["n1"])
        self.kill()
        losses = await self.disks.lose_power("n1", seed, image)
        await self.wait()
        return losses

    async def counts(self):
        return (await self.disks.counts())["n1"]

    def kill(self):
        for process in self.processes:
            with suppress(ProcessLookupError):
                process.kill()

    async def wait(self):
        while self.processes:
            await asyncio.wait_for(self.processes.pop().communicate(), TIMEOUT)


@asynccontextmanager
async def machine_in(folder, model=CrashModel.EXT4, *, traced=False):
    require_disks(traced=traced)
    async with open_disks(folder, model, traced=traced) as disks:
        machine = Machine(disks, folder / "nodes/n1/data")
        await disks.attach("n1", machine.directory)
        try:
            yield machine
        finally:
            machine.kill()
            await machine.wait()


async def next_line(process):
    return (await asyncio.wait_for(process.stdout.readline(), TIMEOUT)).decode().strip()
