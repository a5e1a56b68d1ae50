"""One run, whose seed determines the cluster, the workloads and the severity of the faults."""

import time
import traceback

from huffleraft.client import long_polls
from huffleraft.http import change_streams
from huffleraft.http.limits import HttpSettings
from huffleraft.raftstore.lifecycle import bootstrap as founders
from jepsen_lite.targets.huffleraft.cluster import ClusterConfig
from jepsen_lite.targets.huffleraft.simulation import sockets, system
from jepsen_lite.targets.huffleraft.simulation.run import simulated_cluster, simulated_runner
from jepsen_lite.targets.huffleraft.small_limits import REACHED, SMALL, counted, small_limits
from tests.verification.client_simulator import crowd
from tests.verification.client_simulator.blocking import use_sync_client
from tests.verification.client_simulator.faults import SETTLE, Severity
from tests.verification.client_simulator.lock_checks import EXPIRY
from tests.verification.client_simulator.locks import Locks
from tests.verification.client_simulator.requests import Requests
from tests.verification.client_simulator.streams import Streams
from tests.verification.client_simulator.watches import Watches
from tests.verification.client_simulator.world import PROMPT, World
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.nodes import ObservedNodes
from tests.verification.search.result import Result

WORKLOADS = ("requests", "watches", "locks", "streams", "watches", "locks")
COMPLETES = (
    "request: answered",
    "SyncClient: request",
    "watch: change delivered",
    "stream: change delivered",
    "lock: granted",
)

_LIMITS = {
    # Tiny pages of the state hash cost much time here, and no client notices them.
    **{name: value for name, value in SMALL.items() if "frozen_state" not in name},
    "machine.limits.SESSIONS_MAX": 48,
    "client.messages.CONNECTIONS": 6,
    "client.pipelining._ALONE": 1,
    "client.pipelining._BATCH_BYTES": 800,
    "http.limits.SLICE_BYTES": 300,
}


def run(seed, clock, folder, *, workload=None, faults=None, duration=20, stop_at=None):
    """Run one simulation from *seed*, and write the nodes' logs to *folder*.

    Call this only once per process. *workload* and *faults* override the random choices. Faults are
    injected for *duration* seconds. If *stop_at* names a check, the run ends as soon as that check
    fails.
    """
    system.reseed(seed)
    loop = simulated_runner(clock, seed).get_loop()
    world = World(seed)
    rng = world.rng()
    loop.set_exception_handler(lambda _, error: world.fail("no-crash", error))
    workload = workload or WORKLOADS[seed % len(WORKLOADS)]
    drawn = rng.choice([*Severity, Severity.ANY, Severity.ANY])
    world.worst = Severity[faults.upper()] if faults else drawn
    world.level = founders.NEWEST = rng.choice([4, 5, 6, 6])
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
    with small_limits(_LIMITS | _draw_limits(world, rng, workload)):
        try:
            _simulate(world, config, folder, workload, duration, stop_at)
        except Exception:  # noqa: BLE001  # it is reported
            world.fail("no-crash", traceback.format_exc())
    for log in sorted(folder.glob("nodes/*/log")):
        _, found, rest = log.read_text().partition("Traceback")
        world.require(not found, "no-crash", f"{log.parent.name} logged: {found}{rest[:2_000]}")
    world.counts.update({f"limit: {name}": count for name, count in REACHED.items()})
    cluster = f"{config.size} nodes at level {world.level}"
    description = f"{workload}, {cluster}, faults: {world.worst.name.lower()}"
    if world.failures:
        description = "\n".join([description, *world.faults.journal])
    world.counts["simulated seconds"] = round(clock.seconds)
    failures = {check: str(message) for check, message in world.failures.items()}
    return Result(+world.counts, failures, description)


def _draw_limits(world, rng, workload):
    """In some runs, lower the limits on buffers and long polls, so that the workload hits them."""
    sockets.BUFFER_BYTES = rng.choice([2_000, sockets.BUFFER_BYTES])
    change_streams.MARK_SECONDS = rng.choice([0.2, change_streams.MARK_SECONDS])
    streams = polls = 1_000
    if workload in ("watches", "locks") and rng.random() < 0.25:
        world.poll_pause = 1.6
        streams, polls = rng.choice([(3, polls), (streams, 4)])
    settings = HttpSettings(streams=counted("long polls of a node", streams))
    change_streams.HttpSettings = lambda: settings
    long_polls._long_polls_allowed = lambda: counted("long polls of a process", polls)
    return {"kv.history.HISTORY_BYTES": rng.choice([10_000, 1 << 20])}


def _simulate(world, config, folder, workload, duration, stop_at):
    loop = world.network.loop
    ObservedNodes(ClusterObserver("nodes"), lambda error: world.fail("observer", error))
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
            if world.level >= 5 and world.worst is Severity.NONE and not world.poll_pause:
                loop.run_until_complete(crowd.start(world))
            Locks(world).start(rng)
    calm = SETTLE + world.poll_pause + PROMPT + (EXPIRY if workload == "locks" else PROMPT)
    faults = world.spawn(world.faults.inject(duration, then_wait=calm))
    while not (faults.done() or stop_at in world.failures):
        if workload == "requests":
            use_sync_client(world, requests)
        else:
            time.sleep(0.5)
    for end in world.cluster.unexpected_ends:
        world.fail("no-crash", f"{end.node} {end.why}")
