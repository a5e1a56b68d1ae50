"""One run in which an operator makes mistakes with data directories, and then undoes them.

No impostor may be heard, no healthy node may exit, and no write may be lost.
"""

import asyncio
import gc
import shutil
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from itertools import permutations

import huffleraft.client  # noqa: F401 - a joining node needs it, so import it before forking
from huffleraft import errors
from huffleraft.core import Limits
from huffleraft.core.invariants import require
from huffleraft.node.runtime.requests.change_requests import ChangeRequest
from huffleraft.node.settings import NodeSettings
from jepsen_lite.targets.huffleraft.simulation.ordering import fix_order
from tests.verification.node_simulator.running import ENDED, simulate
from tests.verification.node_simulator.supervised import Site
from tests.verification.node_simulator.tcp import both_ways

IN_FLIGHT = 0.05
"""The time after which the last messages of a killed node have arrived."""


@asynccontextmanager
async def _without_data(site, machines, *may_exit):
    """Take the directories of *machines* away. Afterwards, copy them over what is there."""
    site.kill(*machines)
    await asyncio.sleep(IN_FLIGHT)
    kept = [site.copy_of(one) for one in machines]
    for one in machines:
        shutil.rmtree(one.data_dir)
        site.observer.replaced(one.id)
        one.is_impostor, one.may_exit, one.exits = True, may_exit, []
    yield
    site.kill(*machines)
    await asyncio.sleep(IN_FLIGHT)
    for one, copy in zip(machines, kept, strict=True):
        shutil.copytree(copy, one.data_dir, dirs_exist_ok=True)
        one.is_impostor, one.may_exit = False, ()
    site.start(*machines)


def _isolate(site, machine):
    for other in site.others(machine):
        site.links.cuts.update(both_ways(machine.name, other.name))


async def _keeps_halting(site, machine):
    await site.until(lambda: machine.exits, "ImpostorsHalt")
    _isolate(site, machine)
    await site.until(lambda: len(machine.exits) > 2, "HaltsOutlastRestarts")
    site.links.heal()


async def wipe_a_member(site):
    """It starts while it can reach its peers, and then while it cannot. They have restarted."""
    victim = site.rng.choice([one for one in site.members if "bootstrap" in one.options])
    async with _without_data(site, [victim], errors.FounderDiskGone, errors.EntriesLost):
        await site.restart(*site.others(victim))
        site.start(victim)
        await site.until(lambda: victim.exits, "ImpostorsHalt")
        require(not victim.data_dir.exists(), "NothingIsCreated", "{}", victim.exits)
        _isolate(site, victim)
        await site.until(lambda: victim.store, "MembersStart")
        victim.exits.clear()  # a start that was in flight may still have reached a peer
        site.links.heal()
        await _keeps_halting(site, victim)


async def wipe_a_majority(site):
    """They start while the others are down, and serve nothing. They exit when those return."""
    initial = [one for one in site.members if "bootstrap" in one.options]
    wiped = site.rng.sample(initial, len(site.members) // 2 + 1)
    survivors = site.others(*wiped)
    site.kill(*survivors)
    async with _without_data(site, wiped, errors.FounderDiskGone, errors.EntriesLost):
        site.start(*wiped)
        await asyncio.sleep(5 * site.settings.election_max)
        require(not any(one.leads for one in wiped), "EmptyMembersWait", "they have a leader")
        site.start(*survivors)
        await site.until(lambda: all(one.exits for one in wiped), "ImpostorsHalt")


async def bootstrap_again(site):
    """All create a second cluster. A minority gets its data back, and one of those is removed."""
    if not all("bootstrap" in one.options for one in site.members):
        return
    wiped = site.rng.sample(site.members, len(site.members) // 2 + 1)
    survivors = site.others(*wiped)
    site.kill(*site.members)
    async with _without_data(site, wiped, errors.FounderDiskGone):
        async with _without_data(site, survivors, errors.FounderDiskGone):
            site.start(*site.members)
            await site.write(wiped[0], "stray")
            await site.until(lambda: all(one.store and _identities(one) for one in wiped), "Serves")
        one, other = survivors[0], wiped[0]
        await site.until(lambda: one.id in other.refused and other.id in one.refused, "Reported")
        with suppress(errors.NoSuchMember):
            await site.ask(other, lambda store: store.remove(one.id))
        await asyncio.sleep(2)


async def unmount_all(site):
    for one in site.members:
        one.options["create"] = False
    async with _without_data(site, site.members, errors.DataDirEmpty, errors.SeedsSilent):
        site.start(*site.members)
        await asyncio.sleep(2)
        for one in site.members:
            require(not one.data_dir.exists(), "NothingIsCreated", "{}", one.id)
    for one in site.members:
        del one.options["create"]


async def clone_a_member(site):
    """The clone has every entry at first. It restarts a few times, and then falls behind."""
    original = site.rng.choice(site.members)
    clone = site.add_machine(original.id)
    clone.is_impostor = True
    shutil.copytree(original.data_dir, clone.data_dir)
    for _ in range(site.rng.randint(1, 2)):
        await site.restart(clone)
        await asyncio.sleep(1)
    witness = site.others(original)[0]
    await site.until(lambda: clone.refused and clone.id in witness.refused, "Reported")
    address = witness.store.server.configuration.address_of(clone.id)
    require(address == original.address, "AddressIsKept", "{}", address)
    clone.may_exit = errors.EntriesLost
    await site.all_serve()
    await _keeps_halting(site, clone)
    site.kill(clone)
    site.machines.remove(clone)
    await site.restart(original)


async def restore_an_old_copy(site):
    """The leader that got the later acknowledgements is down, so only followers remember them."""
    victim = site.rng.choice(site.members)
    old = site.copy_of(victim)
    for _ in range(site.rng.randint(0, 2)):
        await site.restart(victim)
    await site.all_serve()
    await asyncio.sleep(2)
    down = [one for one in site.others(victim) if one.leads]
    site.kill(*down)
    async with _without_data(site, [victim], errors.EntriesLost):
        shutil.copytree(old, victim.data_dir)
        site.start(victim)
        await _keeps_halting(site, victim)
    site.start(*down)


async def add_a_removed_id(site):
    """The wiped machine tries its old command line, then joins, and at last gets a new id."""
    old = site.rng.choice(site.members)
    site.members.remove(old)
    old.may_exit = errors.MemberRemoved
    await site.ask(site.members[0], lambda store: store.remove(old.id))
    await site.until(lambda: old.exits and isinstance(old.exits[-1], old.may_exit), "RemovedExit")
    await site.all_serve()
    seeds = [one.address for one in site.members]
    for options in ({}, {"join": seeds, "create": False}):
        site.kill(old)
        shutil.rmtree(old.data_dir, ignore_errors=True)
        await asyncio.sleep(IN_FLIGHT)
        old.is_impostor, old.exits = True, []
        old.options |= options
        site.start(old)
        await site.until(lambda: len(old.exits) > 1, "ImpostorsHalt")
    site.kill(old)
    new = site.add_machine(f"{old.id}-again", join=seeds, create=False)
    site.start(new)
    await site.ask(new, lambda store: store.joined())
    site.members.append(new)


async def pull_the_plug(site):
    """The peers' connections stay open."""
    victim = site.rng.choice(site.others(await site.leader()))
    victim.life.sockets = {one: None for one in victim.life.sockets if one.peer is None}
    await site.restart(victim)
    await site.until(lambda: victim.store.server.leader, "RestartsAreQuick", seconds=0.5)
    require(not any(one.refused for one in site.members), "RestartsAreQuick", "it was refused")


async def shorten_the_timeouts(site):
    """The followers get shorter election timeouts than the leader's lease needs."""
    leader, long = await site.leader(), site.settings.election_min
    short = replace(site.settings, election_min=long * 0.7)

    require(await _reads_alone(site, leader), "LeasesAreUsed", "{}", leader.id)

    async def waits_long(machine):
        await site.restart(machine)
        left = machine.store._node.promised_until - machine.clock.local_time(site.loop.now)
        return left > short.election_min

    for one in site.others(leader):
        one.options["settings"] = short
        require(await waits_long(one) and await waits_long(one), "PromisesAreKept", "{}", one.id)
        await asyncio.sleep(2 * long)
        require(not await waits_long(one), "PromisesExpire", "{}", one.id)
        await asyncio.sleep(long)
    require(not await _reads_alone(site, leader), "LeasesNeedPromises", "{}", leader.id)
    for one in site.others(leader):
        del one.options["settings"]


async def _reads_alone(site, leader):
    """Return whether *leader* serves a lease read without its peers, just after one with them."""
    await site.ask(leader, lambda store: store.get("key0", consistency="lease"))
    _isolate(site, leader)
    found = None
    with suppress(errors.HuffleraftError):
        found = await site.ask(leader, lambda it: it.get("key0", consistency="lease", timeout=0.05))
    site.links.heal()
    return found is not None


MISTAKES = (
    wipe_a_member,
    bootstrap_again,
    unmount_all,
    clone_a_member,
    restore_an_old_copy,
    add_a_removed_id,
    pull_the_plug,
    shorten_the_timeouts,
    wipe_a_majority,
)
SITUATIONS = tuple(one.__name__.replace("_", " ") for one in MISTAKES)


def run(seed, clock):
    """Run *seed*, and return its situations. Consecutive seeds start with consecutive mistakes."""
    gc.disable()  # it would let killed nodes clean up
    return simulate(partial(_run, MISTAKES[seed % len(MISTAKES)]), seed, clock)


async def _run(first, folder, rng):
    await fix_order()
    mistakes = [
        first,
        *rng.sample([one for one in MISTAKES if one is not first], rng.randint(0, 1)),
    ]
    settings = NodeSettings(
        heartbeat=0.2,
        lease_reads=shorten_the_timeouts in mistakes or rng.random() < 0.3,
        snapshot_entries=rng.choice([2, 1_000]),
        limits=Limits(trailing_entries=0),
    )
    site = Site(rng.choice([3, 3, 3, 5]), settings, folder, rng)
    ENDED.append(site)
    async with asyncio.TaskGroup() as tasks, asyncio.timeout(200):
        supervising = tasks.create_task(site.supervise())
        await _bootstrap(site)
        for mistake in mistakes:
            await _settle(site)
            await mistake(site)
        await _settle(site)
        supervising.cancel()
    if site.failure is not None:
        raise site.failure
    return {SITUATIONS[MISTAKES.index(one)] for one in mistakes}


async def _bootstrap(site):
    """Start the nodes, and make requests while their leader records identities."""

    def recording():
        return [one for one in site.members if one.leads and _identities(one)]

    site.start(*site.members)
    (leader,) = await site.until(recording, "IdentitiesAreRecorded", every=0.001)
    change = site.ask(leader, lambda store: store._node.api.change_members(ChangeRequest()))
    try:
        await asyncio.gather(change, site.write(leader, "first"))
    except errors.ChangePending as error:
        require(False, "ChangesWait", "{}", error)


def _identities(machine):
    return machine.store.server.configuration.identities


async def _settle(site):
    def are_recorded():
        pairs = [(one, other) for one in site.members for other in site.members]
        return all(_identities(one).storage_of(other.id) for one, other in pairs)

    def are_linked():  # an attempt to dial that began during a cut takes `dial_timeout` to fail
        networks = {one.id: one.store._opened.network for one in site.members}
        return all(networks[a].reaches(b) for a, b in permutations(networks, 2))

    await site.all_serve()
    await site.until(are_recorded, "IdentitiesAreRecorded")
    await site.until(lambda: not any(one.refused for one in site.members), "ReportsExpire")
    await site.until(are_linked, "LinksReturn")
