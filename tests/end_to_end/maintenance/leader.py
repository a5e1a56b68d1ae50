"""A program whose node takes the lead of a cluster, and which then exits in the given way.

    python -m tests.end_to_end.maintenance.leader DATA_DIR ADDRESS SEED ENDING

It prints its count of starts, and then "handed over" if its node transfers the leadership.
"""

# ruff: noqa: T201
import asyncio
import atexit
import os
import signal
import sys
import threading
import time
from contextlib import suppress

import anyio

from huffleraft import NodeSettings, RaftStore
from huffleraft.core import HandedOver, Reply, TransferRequested
from huffleraft.errors import TransferRefused, TransferUndecided

SETTINGS = NodeSettings(
    heartbeat=0.3, election_min=3, election_max=4, request_timeout=60, stop_timeout=30
)
"""Even a busy machine keeps its leader with these timeouts."""


def observe(_old, event, _new, effects):
    if any(isinstance(one, Reply) and isinstance(one.outcome, HandedOver) for one in effects):
        print("handed over")
    if ENDING == "second-ctrl-c" and isinstance(event, TransferRequested) and event.to is None:
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        threading.Event().wait()


def opening():
    return RaftStore.open(
        DATA_DIR, node_id="app", listen=ADDRESS, join=SEED, settings=SETTINGS, observe=observe
    )


def lead_blocking(store):
    store.joined()
    while store.server.leader != "app":
        with suppress(TransferRefused, TransferUndecided):
            store.transfer_leadership("app")
        time.sleep(0.05)
    return store


async def lead(then):
    async with opening() as store:
        await store.joined()
        while store.server.leader != "app":
            with suppress(TransferRefused, TransferUndecided):
                await store.transfer_leadership("app")
            await anyio.sleep(0.05)
        print(await store.add("starts"))
        then()
        await anyio.sleep_forever()


async def main():
    match ENDING:
        case "exception":
            await lead(lambda: 1 / 0)
        case "task-cancel":
            await lead(asyncio.current_task().cancel)
        case "scope-cancel" | "trio-scope-cancel":
            with anyio.CancelScope() as scope:
                await lead(scope.cancel)
        case "end-of-run":
            leads = asyncio.Event()
            _task = asyncio.create_task(lead(leads.set))  # noqa: RUF006
            await leads.wait()
        case "kill":
            await lead(lambda: os.kill(os.getpid(), signal.SIGKILL))


if __name__ == "__main__":
    DATA_DIR, ADDRESS, SEED, ENDING = sys.argv[1:]
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with suppress(ZeroDivisionError, asyncio.CancelledError, KeyboardInterrupt):
        match ENDING:
            case "return" | "second-ctrl-c":
                with opening() as node:
                    print(lead_blocking(node).add("starts"))
                    if ENDING == "second-ctrl-c":
                        signal.raise_signal(signal.SIGINT)
            case "exit":
                atexit.register(lambda: print(node.add("starts")))
                node = lead_blocking(opening().__enter__())
            case "abandoned-loop":
                loop = asyncio.new_event_loop()
                task = loop.create_task(lead(loop.stop))  # noqa: RUF006
                loop.run_forever()
            case _:
                anyio.run(main, backend="trio" if "trio" in ENDING else "asyncio")
