"""Runs a plan, and shrinks it if it fails. Import this after the clocks have been replaced."""

import traceback
from contextlib import ExitStack
from functools import partial

from huffleraft.node.codec.levels import NEWEST
from jepsen_lite.targets.huffleraft.simulation import system
from jepsen_lite.targets.huffleraft.simulation.run import simulated_runner
from tests.support.small_limits import REACHED
from tests.support.table_operations import small_pages
from tests.verification.search.result import Prepared, Result
from tests.verification.search.worker import run_in_fork
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.aims import Aim
from tests.verification.service_simulator.backlogs import BacklogChecks
from tests.verification.service_simulator.callers.application import Application
from tests.verification.service_simulator.callers.blocking import MainThread
from tests.verification.service_simulator.claims import ClaimChecks
from tests.verification.service_simulator.edits import Edits
from tests.verification.service_simulator.excuses import EXCUSES
from tests.verification.service_simulator.leftovers import LeftoverChecks
from tests.verification.service_simulator.limits import limits_of
from tests.verification.service_simulator.node_logs import NodeLogs
from tests.verification.service_simulator.old_clusters import OldCluster
from tests.verification.service_simulator.plans import shrink
from tests.verification.service_simulator.progress import ProgressChecks
from tests.verification.service_simulator.public_methods import count_calls
from tests.verification.service_simulator.readiness import ReadinessChecks
from tests.verification.service_simulator.replacement import Replacement
from tests.verification.service_simulator.succession import SuccessionChecks
from tests.verification.service_simulator.world import World

_LINES_SHOWN = 40
_ATTEMPTS_MAX = 60
"""Shrinking stops after this many runs, so that the search does not take it for a hang."""


def shrunk(plan, check, clock, folder):
    """Return the result of the fewest callers and events of *plan* that still fail *check*."""
    results = {}

    def run(one):
        return run_in_fork(Prepared(lambda *_: simulate(one, clock)), one.seed, folder)

    def fails(one):
        if one not in results and len(results) < _ATTEMPTS_MAX:
            results[one] = run(one)
        return check in results.get(one, Result()).failures

    smallest = shrink(plan, fails)
    return results.get(smallest) or run(smallest)


def simulate(plan, clock, check=None, logs=None):
    """Carry out *plan*. Call this only once per process.

    With a *check*, the run goes on until that one fails. The nodes' *logs* go into that folder.
    """
    system.reseed(plan.seed)
    if plan.environment.level:
        internals.set_cluster_version(plan.environment.level)
    simulated_runner(clock, plan.seed)
    world = World(plan)
    NodeLogs(world, logs)
    count_calls(world.counts)
    thread = MainThread(world)
    ending = {check, "no-hang"}
    with limits_of(plan.environment, world.rng("limits")), small_pages(plan.seed):
        task = world.spawn(_workload(world, thread))
        try:
            while not (
                task.done() or (ending & world.failures.keys() if check else world.failures)
            ):
                thread.work()
        except Exception:  # noqa: BLE001  # it is reported
            world.fail("no-crash", traceback.format_exc())
    world.counts.update({f"limit: {name}": count for name, count in REACHED.items()})
    for kind in ("call", "change", "fault"):
        counts = [count for name, count in world.counts.items() if name.startswith(f"{kind}: ")]
        world.counts[f"{kind}s"] = sum(counts)
    world.counts["simulated seconds"] = round(clock.seconds)
    journal = world.journal[-_LINES_SHOWN:] if world.failures else []
    counts = +world.counts
    counts.update({excuse.label: 0 for excuse in EXCUSES})  # so that unused ones are printed too
    return Result(counts, world.failures, "\n".join([str(plan), *journal]))


def _workload(world, thread):
    if world.plan.replaces_clusters:
        return Replacement(world).run()
    if world.plan.raises_an_old_cluster:
        return OldCluster(world).run()
    return _carry_out(world, thread)


async def _carry_out(world, thread):
    plan, progress, leftovers = world.plan, ProgressChecks(world), LeftoverChecks(world)
    # These watch every run, as do `NodeLogs` and the cluster's observer. The callers and the
    # changes check their own results.
    checks = [
        progress,  # service-resumes, no-hang
        leftovers,  # closes-cleanly, no-backlog
        SuccessionChecks(world),  # has-successor, quorum-kept
        ClaimChecks(world),  # claims-true, for staleness, links and locks
        ReadinessChecks(world),  # claims-true, for readiness
        BacklogChecks(world),  # current-leads
    ]
    for check in checks:
        check.start()
    internals.observe_refusals(partial(world.fail, "own-cluster"))
    world.dependencies.start()
    world.snapshots.start()
    world.spawn(world.keep_checking())
    await world.cluster.bootstrap()
    if plan.environment.level:
        await world.until(lambda: world.cluster.configuration.level == NEWEST)
    application = Application(world, thread)
    changes = Edits(world, application.clients, thread)
    await application.start()
    world.cluster.on_every_node(progress.probe_on_a_node)
    world.spawn(progress.probe_with_a_client())

    world.cluster.on_every_node(world.faults.keep_busy)
    lasting = world.spawn(world.sleep(plan.seconds))
    with ExitStack() as aims:
        for fault in plan.faults:
            if fault.moment == "start":
                world.faults.schedule(fault)
            else:
                aims.enter_context(Aim(world, [fault], world.cluster.members[0], None))
        await world.sleep(0.1)
        for step in plan.steps:
            await changes.make(step)
        await world.sleep(0.1)
        await lasting
        await world.until(lambda: world.faults.are_over)

    await application.finish()
    changes.check_roles()
    changes.count()
    world.snapshots.count()
    await leftovers.check_idle()
    await leftovers.close_all()
