"""The correct services keep their promises under random faults, by checks of this file's own."""

import json
from asyncio import gather, sleep
from functools import partial
from itertools import count
from random import Random

import pytest

from benchmarks.detection.ordinary.profiles import POOL_SIZE
from tests.bugs.detection.ordinary.world import LATENCY, drain, play

FAILED = ("refused", "unknown")


class BrokenPromiseError(Exception):
    pass


def promise(is_kept):
    if not is_kept:
        raise BrokenPromiseError


async def storm(world, rolls, step):
    """Call `step(node, unique number)` from three clients during 30 s of faults, and then heal."""
    numbers = count(1)

    async def client():
        while world.loop.time() < 30:
            await step(rolls.choice(("n1", "n2")), next(numbers))
            await sleep(rolls.random() / 3)

    async def nemesis():
        while world.loop.time() < 30:
            name, other = rolls.sample(list(world.roles), 2)
            world.clocks[name] += rolls.randint(-4, 2)
            match rolls.randrange(6):
                case 0:
                    world.isolate(name)
                case 1:
                    world.cuts.add((name, other))
                case 2 | 3:
                    world.kill(name, power=rolls.random() < 0.5)
                    await sleep(rolls.choice((0, 2)))
                    world.start(name)
            await sleep(rolls.random() * 3)
            if rolls.random() < 0.7:
                world.cuts.clear()

    delays, weights = (LATENCY, 0.1, 0.6, 4, None), (90, 7, 1, 1, 1)
    world.latency = lambda: rolls.choices(delays, weights)[0]
    await gather(nemesis(), client(), client(), client())
    world.latency = lambda: LATENCY
    world.cuts.clear()
    await sleep(15)


async def finally_call(world, *request):
    for _ in range(20):
        if (result := await world.call("n1", *request)) not in FAILED:
            return result
    raise AssertionError("the service did not recover")


def check_set(found, outcomes):
    promise(all(one in found for one, outcome in outcomes.items() if outcome not in FAILED))
    promise(all(outcomes.get(one, "refused") != "refused" for one in found))


async def ledger(rolls, world):
    """Each amount is a different power of 4, so a sum shows how often each was applied."""
    total, transfers, increments = 4**1000, {}, {}

    async def step(node, n):
        transfers[n] = await world.call(node, "transfer", 0, 1, 4**n)
        increments[n] = await world.call(node, "increment", 4**n)

    await world.call("n1", "open_accounts", {0: total, 1: 0})
    await storm(world, rolls, step)
    left, moved = (await finally_call(world, "balances")).values()
    promise(left + moved == total)
    for amount, outcomes in (moved, transfers), (await finally_call(world, "count"), increments):
        check_set({bit / 2 for bit in range(amount.bit_length()) if amount >> bit & 1}, outcomes)


async def cache(rolls, world):
    """A read returns a value that the database held at some moment of the read."""

    def values(key):
        lines = map(json.loads, world.disks["n3"].lines)
        return [None, *(rows[key] for _, rows in lines if key in rows)]

    async def step(node, n):
        key = rolls.choice("xy")
        if rolls.random() < 0.4:
            outcome = await world.call(node, "write", key, n)
            promise(outcome == "unknown" or (n in values(key)) == (outcome is None))
        else:
            current = len(values(key)) - 1
            promise(await world.call(node, "read", key) in (*FAILED, *values(key)[current:]))

    await storm(world, rolls, step)
    await finally_call(world, "write", "x", 0)


async def jobs(rolls, world):
    outcomes, processed, finished = {}, set(), set()

    async def step(node, n):
        outcomes[n] = await world.call(node, "enqueue", n)
        before = finished.copy()
        if (delivery := await world.call(node, "receive")) not in (None, *FAILED):
            value, receipt = delivery
            promise(value not in before)
            processed.add(value)
            if await world.call(node, "acknowledge", receipt) is None:
                finished.add(value)

    await storm(world, rolls, step)
    check_set(processed.union(await drain(world)), outcomes)


async def pair(rolls, world):
    outcomes, seen = {}, set()

    async def step(node, n):
        before = seen.copy()
        if (elements := await world.call(node, "elements")) not in FAILED:
            promise(before <= set(elements))
            seen.update(elements)
        outcomes[n] = await world.call(node, "add", n)
        if outcomes[n] is None:
            seen.add(n)

    await storm(world, rolls, step)
    elements = await finally_call(world, "elements")
    promise(seen <= set(elements) and len(elements) == len(set(elements)))
    check_set(elements, outcomes)


async def ids(rolls, world):
    seen = set()

    async def step(node, _):
        new = await world.call(node, "generate_id")
        promise(new in FAILED or new not in seen)
        seen.add(new)

    await storm(world, rolls, step)


async def shop(rolls, world):
    increments, orders, invoices = {}, {}, set()

    async def step(node, n):
        increments[n] = await world.call(node, "increment", 4**n)
        orders[n] = await world.call(node, "add", n)
        invoice = await world.call(node, "generate_id")
        promise(invoice in FAILED or invoice not in invoices)
        invoices.add(invoice)

    await storm(world, rolls, step)
    stock = await finally_call(world, "count")
    check_set({bit / 2 for bit in range(stock.bit_length()) if stock >> bit & 1}, increments)
    check_set(await finally_call(world, "elements"), orders)


async def feed(rolls, world):
    outcomes = {}

    async def step(node, n):
        await world.call(rolls.choice(("n1", "n2")), "read", str(n))
        outcomes[n] = await world.call(node, "write", str(n), n)

    await storm(world, rolls, step)
    check_set({await finally_call(world, "read", str(n)) for n in outcomes} - {None}, outcomes)


async def workers(rolls, world):
    outcomes = {}

    async def step(_, n):
        outcomes[n] = await world.call("n3", "submit", n)

    await storm(world, rolls, step)
    check_set(set().union(*(await world.call("n3", "finished")).values()), outcomes)


async def profiles(rolls, world):
    """No compare-and-set is lost, and in the end every connection of each pool works."""
    outcomes = {}

    async def step(node, n):
        if (old := await world.call(node, "read", "x")) not in FAILED:
            outcomes[n] = await world.call(node, "cas", "x", old, [*old, n]) or "refused"

    await world.call("n1", "write", "x", [])
    await storm(world, rolls, step)
    for node in "n1", "n2":
        reads = [await world.call(node, "read", "x") for _ in range(2 * POOL_SIZE)]
        promise(all(read not in FAILED for read in reads[POOL_SIZE:]))
        check_set(reads[-1], outcomes)


def search(check, bug, seeds):
    for seed in seeds:
        play(check.__name__, bug, partial(check, Random(seed)))


@pytest.mark.full
@pytest.mark.parametrize("check", [ledger, cache, jobs, pair, ids, shop, feed, workers, profiles])
@pytest.mark.parametrize("seed", range(10))
def test_the_correct_service_keeps_its_promise(check, seed):
    search(check, None, [seed])


@pytest.mark.full
@pytest.mark.parametrize(
    "check, bug",
    [
        (ledger, "commit-error-as-abort"),
        (ledger, "retry-without-key"),
        (cache, "invalidation-missed"),
        (jobs, "deferred-fsync"),
        (pair, "async-fallback"),
        (shop, "write-after-lease"),
        (feed, "reconnect-keeps-cache"),
        (workers, "poll-without-timeout"),
        (profiles, "lock-never-expires"),
        (profiles, "pool-partly-reconnects"),
        (ids, "clock-goes-back"),
    ],
)
def test_the_same_faults_expose_a_bug(check, bug):
    with pytest.raises(BrokenPromiseError):
        search(check, bug, range(10))
