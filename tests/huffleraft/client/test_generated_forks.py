"""Whatever a forked child does with its inherited locks and client, the parent keeps them.

The test runs this module as a program, so that the children are not copies of pytest.
"""

import gc
import os
import random
import subprocess
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, suppress

import anyio
import pytest

from huffleraft import Client, RaftStore, SyncClient
from huffleraft.client import Put
from huffleraft.node.store.memory import MemoryDisk
from tests.support.seed import SEED

TTL = 600


class ChildError(Exception):
    """The error with which some children leave their parent's blocks."""


def require(condition, message):
    if not condition:
        os.write(1, f"{message}\n".encode())


def is_free(address, key):
    with suppress(TimeoutError), SyncClient(address) as rival, rival.lock(key, timeout=0):
        return True
    return False


def fork_children(rng, address, client, locks, call):
    """Fork some children, one after the other. This returns or raises in each of them too."""
    for _ in range(rng.randint(1, 3)):
        key, lock = rng.choice(list(locks.items()))
        actions = {
            "read": lambda key=key: call(client.get, key),
            "write": lambda: call(client.set, "other", b""),
            "transact": lambda lock=lock: call(lock.transact, Put("guarded", b"")),
            "write the lock's key": lambda key=key, lock=lock: call(
                lock.transact, Put(key, b"new")
            ),
            "collect garbage": gc.collect,
            "fork": lambda: (pid := os.fork()) and os.waitpid(pid, 0),
        }
        plan = rng.choices(list(actions), k=rng.randint(0, 3))
        error = rng.choice([None, SystemExit, KeyboardInterrupt, ChildError])
        description = f"a child that did {plan} and raised {error}"
        if (child := os.fork()) == 0:
            for name in plan:
                actions[name]()
            require(not lock.is_held, f"lock-exclusive: {description} reports is_held")
            if error:
                raise error
            return
        os.waitpid(child, 0)
        for key, lock in locks.items():
            require(not is_free(address, key), f"lock-exclusive: {description} freed {key}")
            require(lock.is_held, f"lock-kept: {description} cost its parent {key}")


def hold_in_thread(rng, address, keys):
    with SyncClient(address) as client, ExitStack() as stack:
        locks = {key: stack.enter_context(client.lock(key, ttl=TTL)) for key in keys}
        fork_children(rng, address, client, locks, lambda method, *arguments: method(*arguments))


async def hold_in_task(rng, address, keys):
    def call(method, *arguments):
        with ThreadPoolExecutor() as threads:  # a child needs its own event loop
            threads.submit(anyio.run, method, *arguments).result()

    parent = os.getpid()
    try:
        async with Client(address) as client, AsyncExitStack() as stack:
            locks = {
                key: await stack.enter_async_context(client.lock(key, ttl=TTL)) for key in keys
            }
            fork_children(rng, address, client, locks, call)
    finally:
        end_child(parent)  # closing the event loop in a child would break the parent's


def end_child(parent):
    if os.getpid() != parent:
        error = sys.exception()
        is_planned = isinstance(error, SystemExit | KeyboardInterrupt | ChildError | None)
        require(is_planned, f"no-crash: {traceback.format_exc()}")
        os._exit(0)


def main(address, kind, seed):
    rng, parent = random.Random(seed), os.getpid()
    for number in range(10):
        keys = [f"{number}/{one}" for one in range(rng.randint(1, 2))]
        try:
            if kind == "thread":
                hold_in_thread(rng, address, keys)
            else:
                anyio.run(hold_in_task, rng, address, keys, backend=kind)
        finally:
            end_child(parent)
        for key in keys:
            require(is_free(address, key), f"lock-freed: the parent did not release {key}")


@pytest.mark.full
@pytest.mark.parametrize("kind", ["thread", "asyncio", "trio"])
def test_no_forked_child_holds_or_frees_a_lock(kind):
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
        command = [sys.executable, "-m", __name__, store.address, kind, str(SEED)]
        ran = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    assert (ran.returncode, ran.stdout) == (0, ""), (
        f"HUFFLERAFT_SEED={SEED}\n{ran.stdout}{ran.stderr}"
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
