"""One run: the seed draws the cluster, the workloads and how bad the faults are."""

import traceback
from collections import Counter
from dataclasses import dataclass

from huffleraft.raftstore import founders
from jepsen_lite.cluster import ClusterConfig
from jepsen_lite.simulation import sockets, system
from jepsen_lite.simulation.run import simulated_cluster, simulated_runner
from jepsen_lite.small_limits import REACHED, SMALL, small_limits
from tests.simulated_clients import crowd
from tests.simulated_clients.blocking import use_sync_client
from tests.simulated_clients.faults import SETTLE, Severity
from tests.simulated_clients.lock_checks import EXPIRY
from tests.simulated_clients.locks import Locks
from tests.simulated_clients.requests import Requests
from tests.simulated_clients.streams import Streams
from tests.simulated_clients.watches import Watches
from tests.simulated_clients.world import PROMPT, World

WORKLOADS = ("requests", "watches", "locks", "streams", "watches", "locks")

_FAULT_SECONDS = 20
_LIMITS = {
    **SMALL,
    "machine.limits.SESSIONS_MAX": 48,
    "client.messages.CONNECTIONS": 6,
    "client.pipelining._ALONE": 1,
    "client.pipelining._BATCH_BYTES": 800,
    "http.limits.SLICE_BYTES": 300,
}


@dataclass(frozen=True)
class Result:
    description: str
    seconds: float
    """Simulated time."""
    counts: Counter
    failures: dict
    """The first failure of each check."""
    faults: list


def run(seed, clock, folder, workload=None):
    """Run *seed* with node logs in *folder*.  This uses up the process."""
    system.reseed(seed)
    runner = simulated_runner(clock, seed)
    world = World(seed)
    rng = world.rng()
    drawn = WORKLOADS[seed % len(WORKLOADS)]
    worst = rng.choice([*Severity, Severity.ANY, Severity.ANY])
    world.level = founders.NEWEST = rng.choice([4, 5, 5, 5])
    config = ClusterConfig(
        size=rng.choice([3, 3, 3, 5]),
        heartbeat_ms=130,
        request_timeout=5,
        snapshot_entries=rng.choice([40, 5_000]),
        trailing_entries=10,
        lease_reads=rng.random() < 0.5,
        serve_arguments=rng.choice([(), ("--forward",)]),
        hash_every=None,
    )
    workload = workload or drawn
    runner.get_loop().set_exception_handler(lambda _, error: world.fail("no-crash", error))
    sockets.ROOM = rng.choice([2_000, sockets.ROOM])
    history = {"kv.history.HISTORY_BYTES": rng.choice([10_000, 1 << 20])}
    with small_limits(_LIMITS | history):
        try:
            _simulate(world, config, folder, workload, worst)
        except Exception:  # noqa: BLE001  # it is reported
            world.fail("no-crash", traceback.format_exc())
    for log in sorted(folder.glob("nodes/*/log")):
        _, found, rest = log.read_text().partition("Traceback")
        world.require(not found, "no-crash", f"{log.parent.name} logged: {found}{rest[:2_000]}")
    world.counts.update({f"limit: {name}": count for name, count in REACHED.items()})
    description = f"{workload}, {config.size} nodes at level {world.level}, faults: {worst.name}"
    return Result(description, clock.seconds, +world.counts, world.failures, world.faults.journal)


def _simulate(world, config, folder, workload, worst):
    loop = world.network.loop
    opening = simulated_cluster(config, folder)  # never closed: the process ends with the run
    world.cluster = loop.run_until_complete(opening.__aenter__())
    world.spawn(world.keep_checking())
    rng, requests = world.rng(), Requests(world)
    match workload:
        case "requests":
            requests.start(rng)
        case "watches":
            Watches(world, requests).start(rng)
        case "streams":
            Streams(world, requests).start()
        case "locks":
            if world.level >= 5 and worst is Severity.NONE:
                loop.run_until_complete(crowd.start(world))
            Locks(world).start(rng)
    calm = SETTLE + PROMPT + (EXPIRY if workload == "locks" else PROMPT)
    faults = world.spawn(world.faults.inject(worst, _FAULT_SECONDS, then_wait=calm))
    if workload == "requests":
        use_sync_client(world, requests, faults.done)
    loop.run_until_complete(faults)
    for end in world.cluster.unexpected_ends:
        world.fail("no-crash", f"{end.node} {end.why}")
