"""Each bug harms a client in a scripted scene, which the correct service survives."""

from asyncio import create_task, gather, sleep
from typing import get_args

import pytest

from benchmarks.detection.ordinary.host import Bug
from benchmarks.detection.ordinary.profiles import POOL_SIZE
from benchmarks.detection.ordinary.storage import SNAPSHOT_UPDATES
from tests.bugs.detection.ordinary.world import drain, play

pytestmark = pytest.mark.full

SCENES = {}


def scene(service, *, correct, harmed):
    """Register the scene of the bug that the function is named after, with both of its results."""

    def register(script):
        SCENES[script.__name__.replace("_", "-")] = service, script, correct, harmed

    return register


async def transfer(world):
    """Move 3 between two accounts of 10, and return the response and the balances."""
    await world.call("n2", "open_accounts", {0: 10, 1: 10})
    response = await world.call("n1", "transfer", 0, 1, 3)
    return response, *(await world.call("n2", "balances")).values()


@scene("ledger", correct=10, harmed=20)
async def unlocked_balance(world):
    await world.call("n1", "open_accounts", {0: 10, 1: 0, 2: 0})
    await gather(world.call("n1", "transfer", 0, 1, 10), world.call("n2", "transfer", 0, 2, 10))
    return sum((await world.call("n1", "balances")).values())


@scene("ledger", correct=("refused", 10, 10), harmed=(True, 10, 13))
async def reconnect_in_transaction(world):
    world.trap("n1", "n3", "put", skip=1)
    return await transfer(world)


@scene("ledger", correct=("unknown", 7, 13), harmed=("refused", 7, 13))
async def commit_error_as_abort(world):
    world.trap("n3", "n1", skip=5)
    return await transfer(world)


@scene("ledger", correct=5, harmed=10)
async def retry_without_key(world):
    world.trap("n3", "n1")
    assert await world.call("n1", "increment", 5) is None
    return await world.call("n1", "count")


@scene("ledger", correct={"0": 10}, harmed={})
async def restart_ignores_snapshot(world):
    await world.call("n1", "open_accounts", {0: 10})
    for _ in range(SNAPSHOT_UPDATES):
        await world.servers["n3"].session().on_add("usage", 1, None)
    world.restart("n3")
    return await world.call("n2", "balances")


@scene("cache", correct=("old", "old"), harmed=("new", "old"))
async def invalidation_missed(world):
    await world.call("n1", "write", "x", "old")
    await world.call("n2", "read", "x")
    world.trap("n3", "n2", "invalidate")
    await world.call("n1", "write", "x", "new")
    return await world.call("n1", "read", "x"), await world.call("n2", "read", "x")


@scene("cache", correct="new", harmed="old")
async def fill_race(world):
    await world.call("n1", "write", "x", "old")
    world.trap("n3", "n2", "old", delay=0.1)
    read = create_task(world.call("n2", "read", "x"))
    await sleep(0.01)
    assert await world.call("n1", "write", "x", "new") is None
    await read
    return await world.call("n2", "read", "x")


@scene("cache", correct="new", harmed=None)
async def insert_keeps_miss(world):
    await world.call("n2", "read", "x")
    assert await world.call("n1", "write", "x", "new") is None
    return await world.call("n2", "read", "x")


@scene("cache", correct="stored", harmed=None)
async def error_cached(world):
    await world.call("n1", "write", "x", "stored")
    world.trap("n2", "n3", "get")
    await world.call("n2", "read", "x")
    return await world.call("n2", "read", "x")


@scene("cache", correct="of y", harmed="of x")
async def pooled_after_timeout(world):
    await world.call("n1", "write", "x", "of x")
    await world.call("n1", "write", "y", "of y")
    world.trap("n3", "n2", "of x", delay=0.6)
    await world.call("n2", "read", "x")
    return await world.call("n2", "read", "y")


@scene("jobs", correct=[1], harmed=[])
async def deferred_fsync(world):
    assert await world.call("n1", "enqueue", 1) is None
    world.restart("n3", power=True)
    return await drain(world)


@scene("jobs", correct=[1], harmed=[])
async def ack_on_delivery(world):
    assert await world.call("n1", "enqueue", 1) is None
    world.trap("n1", "client")
    await world.call("n1", "receive")
    return await drain(world)


@scene("jobs", correct=[1, 2], harmed=[1])
async def sequence_reset(world):
    await world.call("n1", "enqueue", 1)
    world.restart("n1")
    assert await world.call("n1", "enqueue", 2) is None
    return await drain(world)


@scene("jobs", correct=[2], harmed=[])
async def receipt_reused(world):
    await world.call("n1", "enqueue", 1)
    await world.call("n1", "enqueue", 2)
    _, slow = await world.call("n1", "receive")
    await sleep(3)
    _, second = await world.call("n1", "receive")
    await world.call("n1", "acknowledge", second)
    world.restart("n3")
    world.trap("n2", "client")
    lost = create_task(world.call("n2", "receive"))
    await sleep(0.1)
    await world.call("n2", "acknowledge", slow)
    await lost
    return await drain(world)


async def elements_after_healing(world):
    await sleep(3)
    world.cuts.clear()
    await sleep(3)
    return await world.call("n2", "elements")


@scene("pair", correct=("unknown", []), harmed=(None, []))
async def async_fallback(world):
    world.isolate("n1")
    return await world.call("n1", "add", 1), await elements_after_healing(world)


@scene("pair", correct=[1], harmed=[])
async def lagging_backup_promoted(world):
    world.kill("n2")
    assert await world.call("n1", "add", 1) is None
    world.isolate("n1")
    world.start("n2")
    return await elements_after_healing(world)


@scene("pair", correct=[2], harmed=[1])
async def rejoin_by_offset(world):
    world.isolate("n1")
    assert await world.call("n1", "add", 1) == "unknown"
    await sleep(3)
    assert await world.call("n2", "add", 2) is None
    await elements_after_healing(world)
    world.kill("n2")
    await sleep(3)
    return await world.call("n1", "elements")


@scene("pair", correct=[None, None], harmed=[None, "refused"])
async def fails_over_once(world):
    responses = []
    for primary, backup in ("n1", "n2"), ("n2", "n1"):
        world.kill(primary)
        await sleep(60)
        responses.append(await world.call(backup, "add", len(responses)))
        world.start(primary)
        world.restart("n3")
        await sleep(3)
    return responses


async def distinct_ids(world, *, restart):
    """Request two IDs, set the clock back to before the first, and request a third."""
    world.clocks["n1"] = 1000.0005 - world.loop.time()
    ids = {await world.call("n1", "generate_id") for _ in range(2)}
    world.clocks["n1"] = 1000.0005 - world.loop.time()
    if restart:
        world.restart("n1")
    return len(ids | {await world.call("n1", "generate_id")})


@scene("ids", correct=3, harmed=2)
async def clock_goes_back(world):
    return await distinct_ids(world, restart=False)


@scene("ids", correct=3, harmed=2)
async def last_time_not_stored(world):
    return await distinct_ids(world, restart=True)


@scene("shop", correct=2, harmed=1)
async def write_after_lease(world):
    world.trap("n1", "n3", "put", delay=1)
    assert await world.call("n1", "increment", 1) == "unknown"
    assert await world.call("n2", "increment", 2) is None
    await sleep(1)
    return await world.call("n2", "count")


@scene("shop", correct=[1], harmed=[])
async def retry_skips_step(world):
    world.trap("n3", "n1")
    assert await world.call("n1", "add", 1) is None
    return await world.call("n2", "elements")


@scene("shop", correct=[1], harmed=[])
async def insert_not_synced(world):
    assert await world.call("n1", "add", 1) is None
    world.restart("n3", power=True)
    return await world.call("n2", "elements")


@scene("shop", correct=2, harmed=1)
async def swap_assumed_won(world):
    world.trap("n1", "n3", "swap")
    return len({*await gather(world.call("n1", "generate_id"), world.call("n2", "generate_id"))})


@scene("shop", correct=3, harmed=2)
async def period_reopened(world):
    world.clocks["n2"] -= 5
    return len({await world.call(node, "generate_id") for node in ("n1", "n2", "n1")})


@scene("feed", correct=("second", "third"), harmed=("first", "third"))
async def reconnect_keeps_cache(world):
    async def write_and_read(value):
        assert await world.call("n1", "write", "x", value) is None
        await sleep(10)
        return await world.call("n2", "read", "x")

    await write_and_read("first")
    world.trap("n3", "n2", '["x"]')
    return await write_and_read("second"), await write_and_read("third")


async def pending_after_submit(world, job=1):
    assert await world.call("n3", "submit", job) is None
    await sleep(30)
    return await world.call("n3", "pending")


@scene("workers", correct=[], harmed=[1])
async def poll_without_timeout(world):
    await world.outage("n3", 1)
    return await pending_after_submit(world)


@scene("workers", correct=([], []), harmed=([], [2]))
async def retries_exhausted(world):
    await world.outage("n3", 10)
    after_short_outage = await pending_after_submit(world)
    await world.outage("n3", 30)
    return after_short_outage, await pending_after_submit(world, 2)


@scene("workers", correct=[], harmed=[1])
async def start_not_retried(world):
    await sleep(2)
    await world.outage("n3", 1, restart="n2")
    return await pending_after_submit(world)


@scene("workers", correct=([], []), harmed=([1], []))
async def reclaim_needs_traffic(world):
    world.trap("n3", "n2", "1")
    return await pending_after_submit(world), await pending_after_submit(world, 3)


@scene("workers", correct=([], []), harmed=([], [2]))
async def eof_stops_worker(world):
    world.reset("n3")
    await world.outage("n3", 5)
    after_reset_and_refusals = await pending_after_submit(world)
    world.restart("n3")
    return after_reset_and_refusals, await pending_after_submit(world, 2)


@scene("workers", correct=([], [], []), harmed=([], [], [11, 13]))
async def prefetched_jobs_dropped(world):
    async def pending_after(fault, *jobs):
        for job in jobs:
            await world.servers["n3"].on_submit(job)
        await sleep(0.01)
        fault("n2")
        await sleep(30)
        return await world.call("n3", "pending")

    return (
        await pending_after(world.restart, 1),
        await pending_after(world.reset, 3, 5, 7),
        await pending_after(world.restart, 9, 11, 13),
    )


async def failing_share(world):
    """Let each stale connection of n1 fail once, and return the share of reads that still fail."""
    responses = [await world.call("n1", "read", "x") for _ in range(3 * POOL_SIZE)]
    return sum(one is not None for one in responses[POOL_SIZE:]) / (2 * POOL_SIZE)


async def failing_share_after_hang(world, seconds, rate):
    """Cut the database off, while n1 gets *rate* reads a second."""
    world.isolate("n3")
    reads = []
    for _ in range(seconds * rate):
        reads.append(create_task(world.call("n1", "read", "x")))
        await sleep(1 / rate)
    world.cuts.clear()
    await gather(*reads)
    return await failing_share(world)


@scene("profiles", correct=(0, 0), harmed=(0, 0.25))
async def pool_partly_reconnects(world):
    after_timeouts = await failing_share_after_hang(world, 3, rate=4)
    world.restart("n3")
    return after_timeouts, await failing_share(world)


@scene("profiles", correct=(0, 0, 0), harmed=(0, 0, 1))
async def expired_waiter_served(world):
    return (
        await failing_share_after_hang(world, 15, rate=4),
        await failing_share_after_hang(world, 3, rate=16),
        await failing_share_after_hang(world, 15, rate=16),
    )


@scene("profiles", correct=[0, 0, 0, 0], harmed=[0, 0, 0, 1])
async def timeout_leaks_slot(world):
    return [await failing_share_after_hang(world, 1, rate=2) for _ in range(4)]


@scene("profiles", correct=["old"] * 4, harmed=["unknown", "unknown", "old", "old"])
async def lock_never_expires(world):
    for key in "xy":
        await world.call("n1", "write", key, "old")
    world.trap("n1", "n3", "commit")
    await world.call("n1", "write", "x", "new")
    await sleep(60)
    return [await world.call(node, "read", key) for key in "xy" for node in ("n1", "n2")]


@pytest.mark.parametrize("bug", get_args(Bug))
def test_only_the_service_with_the_bug_is_harmed(bug):
    service, script, correct, harmed = SCENES[bug]

    assert play(service, None, script) == correct
    assert play(service, bug, script) == harmed != correct
