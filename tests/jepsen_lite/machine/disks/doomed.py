"""A harness to be killed: `python -m tests.jepsen_lite.machine.disks.doomed FOLDER NETWORK MOMENT`.

It prints the pids of the disk process and of the node, and the node's user, at the given moment.
"""

import asyncio
import os
import sys
import threading
from contextlib import AsyncExitStack
from pathlib import Path

from jepsen_lite.machine.cluster.family import Family
from jepsen_lite.machine.cluster.leftovers import HARNESS, recorded
from jepsen_lite.machine.cluster.short_paths import data_directories
from jepsen_lite.machine.disks.client import open_disks, watching_syncs
from jepsen_lite.machine.networks import open_network
from jepsen_lite.plan import CrashModel

NODE = """
import mmap, os, signal, socket, sys
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
f = os.open("file", os.O_CREAT | os.O_RDWR)
os.write(f, b"written")
os.sync()
print(os.getuid(), flush=True)
sys.stdin.readline()
mapping = mmap.mmap(f, 0)
mapping[:1] = b"w"
os.fsync(f)
signal.pause()
"""


def network_of(pid):
    return Path(f"/proc/{pid}/ns/net").readlink()


async def main(folder, kind, moment):
    async with AsyncExitStack() as stack:
        stack.enter_context(recorded(folder, HARNESS, os.getpid()))
        network = await stack.enter_async_context(open_network(kind, ["n1"], ["port"], folder))
        (folder / "nodes/n1").mkdir(parents=True)
        directory = stack.enter_context(data_directories(folder, ["n1"]))["n1"]
        disks = await stack.enter_async_context(
            open_disks(folder, CrashModel.EXT4, beside=network.pid)
        )
        stack.enter_context(recorded(folder, "disks", disks.pid))
        await disks.attach("n1", directory)
        address = network.host("n1"), str(network.listen("n1")["port"])
        command = network.wrap("n1", [sys.executable, "-I", "-S", "-c", NODE, *address])
        with watching_syncs(disks, "n1") as prepare:
            node = await Family(folder / "nodes/n1").spawn(
                disks.wrap("n1", command),
                prepare,
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
            )
        user = int(await node.stdout.readline())
        assert (directory / "file").read_text() == "written"
        assert (await disks.counts())["n1"].syncs == 1
        assert (network_of("self") == network_of(node.pid)) == (kind == "proxy")
        if moment == "forked" and os.fork() == 0:  # the child keeps the disk process's input open
            os.read(0, 1)
            os._exit(0)
        if moment in {"held", "frozen"}:
            await disks.hold_syncs("n1", 0)
            node.stdin.write(b"\n")
            hook = threading.Thread(target=os.fsync, args=[os.open(directory, 0)], daemon=True)
            hook.start()
            while (await disks.counts())["n1"].held_syncs < 2:
                pass
        if moment == "frozen":
            await disks.freeze(["n1"])
        print(disks.pid, node.pid, user, flush=True)  # noqa: T201
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), *sys.argv[2:]))
