"""Changes a random plan so that it reaches a rare situation. No variation takes a fault away.

Each draws from a generator of its own. So a new one leaves the plans that it skips as they were.
"""

from dataclasses import replace
from random import Random

from tests.verification.service_simulator import plans
from tests.verification.service_simulator.environments import ROUND_TRIPS_PER_ELECTION
from tests.verification.service_simulator.plans import Fault, Step

_COMBINED = ("remove", "replace", "swap", "promote", "add")
"""The changes that `combine` can also make."""
_BREAKING = (
    *("reset", "reset", "disconnect", "disconnect", "kill", "kill", "terminate", "abandon"),
    *("freeze", "freeze_and_kill", "partition", "mute", "deafen", "full_disk", "slow_disk"),
)
"""The faults that can end or stall a snapshot transfer."""


def with_arguments(plan):
    """Let most changes draw their arguments, and make some of them change several members."""
    rng = Random(f"arguments {plan.seed}")

    def vary(step):
        if rng.random() < 0.3:
            return step
        is_combined = step.change in _COMBINED and rng.random() < 0.6
        change = "combine" if is_combined else step.change
        return step._replace(change=change, form=rng.randrange(1, 1000))

    return replace(plan, steps=tuple(map(vary, plan.steps)))


def with_rolling_restart(plan):
    """End a third of the plans by restarting each leader, while distant nodes forward writes."""
    if plan.seed % 3 != 2:
        return plan
    layout = Random(f"rolling {plan.seed}").choice(["one", "one", "random"])
    environment = replace(plan.environment, latency=0.04, layout=layout)
    writers = ["node command"] if environment.has_class else ["node add", "node set"]
    steps = (*plan.steps[:2], *[Step("restart")] * 5)
    return _adding(replace(plan, environment=environment, steps=steps), writers)


def with_broken_handover(plan):
    """Add a change of the leader to some plans with several faults, and aim one more at it."""
    rng = Random(f"handover {plan.seed}")
    if len(plan.faults) < 2 or not _has_mixed_faults(plan) or rng.random() > 0.6:
        return plan
    change = rng.choice(["transfer", "transfer", "transfer_to", "restart", "remove"])
    fault = Fault(
        rng.choice([*plans.SHARP, *plans.SILENCING, "mute", "deafen"]),
        rng.choice(["leader", "successor", "successor", "asker"]),
        rng.choice([0, 0, 0.002, 0.02]),
        rng.choice([0.05, 0.5, 2]),
        rng.choice(plans.MOMENTS[change]),
    )
    of, via = int(change == "transfer_to"), rng.choice([0, 1, 2, "client"])
    return replace(plan, steps=(*plan.steps, Step(change, of, via, 0.1, (fault,))))


def with_second_crash(plan):
    """Kill a follower of some plans with faults, and again as soon as it has found the leader.

    Responses to one of its starts then reach the next.
    """
    rng = Random(f"second crash {plan.seed}")
    if not _has_mixed_faults(plan) or plan.environment.voters < 2 or rng.random() > 0.3:
        return plan
    faults = [
        Fault("kill", "follower", round(rng.uniform(0, plan.seconds), 2), 0.3),
        Fault("kill", "successor", rng.choice([0.001, 0.002, 0.01]), 0.02, "return"),
    ]
    if plan.environment.voters == 3:  # without the third, the responses wait for the follower
        faults.append(Fault("freeze", "other", 0, 1, "return"))
    writer = "node command" if plan.environment.has_class else "node add"
    return _adding(plan, [writer], faults)


def with_uneven_connections(plan):
    """Let one request of a client overtake another, in some plans with faults and many clients."""
    rng = Random(f"uneven {plan.seed}")
    has_clients = {"locks", "requests", "watches"} & set(plan.callers)
    if not (_has_mixed_faults(plan) and has_clients) or rng.random() > 0.6:
        return plan
    slow = Fault("slow_links", "leader", round(rng.uniform(0, plan.seconds), 2), 3)
    return _adding(plan, [], [slow])


def with_cut_off_reads(plan):
    """Try every kind of read on the nodes of most plans with faults, whenever one is cut off."""
    rng = Random(f"cut off {plan.seed}")
    if not plan.has_faults or rng.random() > 0.7:
        return plan
    target, at = rng.choice(["leader", "follower"]), round(rng.uniform(0, plan.seconds), 2)
    outlasts_a_call = Fault("partition", target, at, 7)
    has_room = _has_mixed_faults(plan) and rng.random() < 0.3
    return _adding(plan, ["cut_off_reads"], [outlasts_a_call] if has_room else [])


def with_evictions(plan):
    """Evict all sessions while responses are lost, in some plans that have room for only a few."""
    rng, environment = Random(f"evictions {plan.seed}"), plan.environment
    has_few = environment.has_small_limits and environment.round_trip <= 0.05
    if not (has_few and _has_mixed_faults(plan)) or rng.random() > 0.6:
        return plan
    writer = "client command" if environment.has_class else "client add"
    loss = Fault("late_responses", "leader", round(rng.uniform(0, plan.seconds), 2), 1)
    return _adding(plan, [writer, "evictions"], [loss])


def with_refusals(plan):
    """End some plans with changes that need a member which has just stopped."""
    rng = Random(f"refusals {plan.seed}")
    if plan.environment.voters < 3 or rng.random() > 0.2:
        return plan
    of, via = rng.choice([0, 1, 1, 2]), rng.choice([0, 1, "client"])
    step = Step("rely_on_stopped", of, via, form=rng.randrange(1, 1000))
    return replace(plan, steps=(*plan.steps, step))


def with_growth(plan):
    """Let some clusters grow from one voter, while the leader works in its block."""
    rng = Random(f"growth {plan.seed}")
    if not plan.environment.has_class or "outrun" in plan.callers or rng.random() > 0.3:
        return plan
    changes = rng.choices(["add", "add", "join", "promote", "combine"], k=2)
    growth = [
        Step(change, via=rng.choice([0, "client"]), pause=0.3, form=rng.randrange(1, 1000))
        for change in changes
    ]
    if plan.has_faults and rng.random() < 0.7:
        kind, target = (
            rng.choice([*plans.SHARP, *plans.SILENCING]),
            rng.choice(["subject", "leader"]),
        )
        fault = Fault(kind, target, rng.choice([0, 0.02, 0.3]), 1.5, rng.choice(["joint", "final"]))
        growth[0] = growth[0]._replace(aimed=(fault,))
    plan = replace(plan, environment=replace(plan.environment, voters=1))
    return _adding(replace(plan, steps=(*growth, *plan.steps)), plans.LEADING)


def with_broken_snapshot(plan):
    """Leave a member far behind in some plans with faults, and aim at the snapshot for it."""
    rng, environment = Random(f"snapshot {plan.seed}"), plan.environment
    is_damaged = any(step.change == "diverge" for step in plan.steps)  # a snapshot would spread it
    if not plan.faults or environment.voters < 3 or is_damaged or rng.random() > 0.45:
        return plan
    # The member keeps running, so that its watches and waits are open when the snapshot arrives.
    target, seconds = rng.choice([("follower", 1.5), ("follower", 1.5), ("leader", 3)])
    absence = Fault("disconnect", target, round(rng.uniform(0, plan.seconds), 2), seconds)
    aimed = [
        Fault(rng.choice(_BREAKING), rng.choice(["leader", "successor"]), 0, seconds, moment)
        for moment, seconds in (("snapshot", rng.choice([0.05, 0.5, 3, 3, 16])), ("install", 0.5))
    ]
    waiting = ["node follow", "node long_wait"] if environment.has_class else ["node watch"]
    plan = replace(plan, environment=replace(environment, snapshot_entries=rng.choice([6, 15])))
    if rng.random() < 0.5:  # only a leader uses all of its state, such as the leases
        plan = replace(plan, steps=(*plan.steps, Step("transfer_to_restored", via="client")))
        waiting += ["node once"] if environment.has_class else ["node once", "client lease"]
    return _adding(plan, [*waiting, "outrun"], [absence, *aimed[: rng.choice([1, 1, 2])]])


def with_slow_troubles(plan):
    """Give some plans with faults a firewall, or a backlog while the leader changes."""
    rng = Random(f"slow troubles {plan.seed}")
    if not plan.has_faults:
        return plan
    if rng.random() < 0.2:
        return replace(plan, environment=replace(plan.environment, has_firewall=True))
    if rng.random() < 0.15:
        at = round(rng.uniform(0, plan.seconds), 2)
        slow = [Fault("slow_commands", "follower", at, 7)] * rng.choice([1, 1, 2])
        loss = Fault(rng.choice(["terminate", "kill", "freeze"]), "leader", at + 5, 1)
        return _adding(plan, [], [*slow, loss])
    return plan


def with_held_lock(plan):
    """Hold locks through some plans whose faults come one at a time, as `locks.md` allows."""
    rng = Random(f"held lock {plan.seed}")
    if plan.steps or plan.environment.has_class or rng.random() > 0.6:
        return plan
    holder = rng.choice(["client held_lock", "client held_lock", "node held_lock"])
    return _adding(plan, [holder])


def with_class_on_every_node(plan):
    """Let the class of some plans run its commands on every node."""
    if not plan.environment.has_class or Random(f"every node {plan.seed}").random() > 0.25:
        return plan
    return replace(plan, environment=replace(plan.environment, editions=("CountersEverywhere",)))


def with_time_for_snapshots(plan):
    """Keep the manual's bound on `election_min` if a write often waits for a snapshot's sync."""
    environment = plan.environment
    if environment.snapshot_entries != 6:
        return plan
    shortest = ROUND_TRIPS_PER_ELECTION * (environment.round_trip + environment.disk_seconds)
    election_min = max(environment.election_min, round(shortest, 3))
    return replace(plan, environment=replace(environment, election_min=election_min))


def _has_mixed_faults(plan):
    """Whether more faults may be added. A plan without changes has them one at a time."""
    return bool(plan.faults) and any(one.change not in plans.AFTER_FAULTS for one in plan.steps)


def _adding(plan, callers, faults=()):
    callers = tuple(dict.fromkeys([*plan.callers, *callers]))
    return replace(plan, callers=callers, faults=(*plan.faults, *faults))


ALL = (
    with_arguments,
    with_held_lock,
    with_broken_handover,
    with_broken_snapshot,
    with_growth,
    with_second_crash,
    with_uneven_connections,
    with_cut_off_reads,
    with_evictions,
    with_slow_troubles,
    with_refusals,
    with_class_on_every_node,
    with_time_for_snapshots,
)
