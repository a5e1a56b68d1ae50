"""The searches, each of which turns a seed into a plan. All but `everything` are narrow."""

from dataclasses import replace
from random import Random

from tests.verification.service_simulator import plans, variations
from tests.verification.service_simulator.environments import Environment, draw_environment
from tests.verification.service_simulator.plans import Fault, Plan, Step
from tests.verification.service_simulator.scenes import SCENES

TOUR = "every request through every caller"
ROWS = {
    "remove the leader": [Step("remove"), Step("remove", via=0)],
    "replace the leader": [Step("replace", via="client")],
    "remove a follower": [Step("remove", 1, via="client")],
    "add a voter": [Step("add")],
    "add and promote a learner": [Step("add_learner"), Step("promote")],
    "replace a follower and add a voter": [Step("replace", 1, via=0), Step("add")],
    "swap the leader": [Step("swap", via=0)],
    "swap a follower": [Step("swap", 1, via=0)],
    "restart the leader": [Step("add_learner"), Step("restart"), Step("restart")],
    "restart a follower": [Step("restart", 1)],
    "restart a new leader": [Step("transfer_to", 1, via=1), Step("restart")] * 2,
    "transfer": [Step("transfer")],
    "transfer beside a stopped node": [
        Step("idle"),
        Step("stop", 2),
        Step("idle"),
        Step("transfer"),
        Step("start"),
    ],
    "snapshot": [Step("snapshot"), Step("snapshot", 1)],
    "backup": [Step("backup"), Step("backup", 1)],
    "upgrade": [Step("upgrade")],
    TOUR: [
        Step(change, 1, via)
        for via in (0, "client", "sync")
        for change in ("join", "promote", "remove", "remove", "transfer", "snapshot", "upgrade")
    ],
}
CHANGES = sorted({step.change for steps in ROWS.values() for step in steps})
CELLS = [(row, has_class) for has_class in (False, True) for row in ROWS]

_ALL_CHANGES = (*CHANGES, *plans.UNUSUAL)
_OFTEN = ["remove", "replace", "restart", "restart", "stop"]
_FELT_BY_CLIENTS = (*plans.OF_ONE_NODE, *plans.OF_CLIENT_MACHINES, "late_responses")
_ONLY_ON_TOUR = (
    *("scan", "stale_get", "changes", "refused", "revoke", "regrant", "once", "raising"),
    *("fresh", "model", "service", "misuse", "follow"),
)
"""These calls would double the time of the other rows."""

_FIRST_EDITIONS = (
    *[((), None)] * 3,
    (("Repeatable",), 8),
    (("Everywhere", "Repeatable"), None),
    (("Repeatable", "Everywhere", "Repeatable"), None),
)
"""The deterministic editions that may come before the others, and the cluster version."""

_DURING_A_ROLLOUT = (
    "edit",
    "add",
    "add_learner",
    "restart",
    "snapshot",
    *["let_an_older_lead"] * 3,
)

_CALLS = (*plans.KEY_CALLS, *plans.HELD, *plans.METHODS, *plans.NODE_METHODS, "once", "inspect")
_ALL_WORK = (*(f"call: {one}" for one in _CALLS), *(f"change: {one}" for one in CHANGES))
REQUIRED = {
    "changes": _ALL_WORK,
    "maintenance": _ALL_WORK,
    "everything": ("runs that interrupt a snapshot", "planned changes held to the full promise"),
}
"""For each search, what it must have reached after 50 seeds."""
COMPLETES = {
    "clients": (
        *("request: answered", "SyncClient: request", "lock: granted"),
        *("watch: change delivered", "stream: change delivered", "cluster: replaced"),
    ),
    "edits": ("draw: results compared", "change: edit", "change: let_an_older_lead", "faults"),
    "raises": tuple(f"raised: {one}" for one in plans.OBSTACLES),
    "everything": ("calls", "changes", "faults", "leadership: entered", "lease: expired"),
}


def everything(seed):
    """Return a random subset of all callers and events, in a random environment."""
    rng = Random(f"everything {seed}")
    environment, seconds = draw_environment(rng), rng.choice([4, 8, 12])
    kinds = rng.sample(plans.FAULTS, rng.choice([0, 2, 3, 6, len(plans.FAULTS)]))
    changes = rng.sample([*CHANGES, *_OFTEN, "remove", "swap", *plans.UNUSUAL * 2], 6)
    steps = [_draw_step(rng, rng.choice(changes)) for _ in range(rng.choice([0, 1, 3, 6]))]
    steps = [one._replace(pause=round(rng.choice([0, 1, 4]) * rng.random(), 2)) for one in steps]
    # One change and one fault follow from the seed, so that a short search has all of them.
    steps.insert(0, _draw_step(rng, _ALL_CHANGES[seed % len(_ALL_CHANGES)]))
    sure, faults = plans.FAULTS[seed // 2 % len(plans.FAULTS)], []
    if kinds and rng.random() < 0.2:  # the manual promises the most for these
        steps, faults = [], _one_at_a_time(rng, plans.OF_ONE_NODE, 20, ["leader", "follower"])
    elif kinds and rng.random() < 0.35:
        steps = [one._replace(aimed=_aim(rng, one.change, kinds)) for one in steps[:3]]
    elif kinds and rng.random() < 0.25:
        faults = _one_at_a_time(rng, [sure], 2 * seconds, ["leader", "leader", "follower"])
    elif kinds and rng.random() < 0.5:
        faults = _storm(rng, [*kinds, sure, sure, sure, *plans.SHARP], seconds)
    elif kinds:
        faults = _overlapping(rng, [*kinds, *[sure] * len(kinds)], seconds)
    for moment in ("snapshot", "election"):  # these may also follow another fault
        if faults and rng.random() < 0.4:
            kind, target = rng.choice([*kinds, *plans.SHARP]), rng.choice(["leader", "successor"])
            faults.append(Fault(kind, target, rng.choice([0, 0.005, 0.015, 0.05]), 1.5, moment))
    if any(one.change == "diverge" for one in steps):
        environment = replace(environment, voters=max(3, environment.voters), verify_interval=2.0)
        environment = replace(environment, has_class=False, snapshot_entries=None)
    parts = _draw_callers(rng, environment), tuple(steps), tuple(faults)
    plan = Plan(seed, environment, *parts, seconds, checks_cores=rng.random() < 0.15)
    for vary in variations.ALL:
        plan = vary(plan)
    return plan


def changes(seed):
    """Return a cell of the table. Any `len(CELLS)` consecutive seeds cover all of it."""
    row, has_class = CELLS[seed % len(CELLS)]
    level = 4 if row == "upgrade" else None
    environment = Environment(has_class=has_class, level=level, latency=0.01, disk_seconds=0.004)
    callers = plans.calls(environment, plans.SITES[: 3 if row == TOUR else 2])
    callers = [one for one in callers if row == TOUR or one.split()[1] not in _ONLY_ON_TOUR]
    if has_class:
        callers += plans.LEADING
    elif row == TOUR:
        callers.append("blocking")
    return Plan(
        seed,
        environment,
        tuple(callers),
        tuple(ROWS[row]),
        is_busy=True,
        repeats_calls=row != TOUR,
        checks_cores=False,
    )


def maintenance(seed):
    """Return five random changes, without faults."""
    rng = Random(f"maintenance {seed}")
    chosen = rng.choices([*CHANGES, *_OFTEN], k=5)
    first = CHANGES[seed % len(CHANGES)]  # a later step may have to be skipped
    chosen = [*(["stop"] if first == "start" else []), first, *chosen][:5]
    environment = Environment(
        voters=rng.choice([3, 3, 3, 4, 5]),
        has_class=seed % 4 == 3,
        level=rng.choice([4, 5, 6]) if "upgrade" in chosen else None,
        disk_seconds=rng.choice([0.001, 0.01, 0.03]),
        latency=rng.choice([0, 0.01, 0.03]),
        snapshot_entries=100 if rng.random() < 0.3 else None,
        forward=rng.random() < 0.3,
        lease_reads=rng.random() < 0.3,
    )
    callers = plans.calls(environment, plans.SITES[:2])
    if not environment.has_class:  # in rotation, so that a search soon has every call
        callers = dict.fromkeys([f"node {rng.choice(plans.WRITES)}", *callers[seed % 5 :: 5]])
    steps = tuple(_draw_step(rng, one) for one in chosen)
    plan = Plan(seed, environment, tuple(callers), steps, is_busy=True, checks_cores=False)
    return variations.with_rolling_restart(variations.with_arguments(plan))


def clients(seed, workload=None, faults=None, duration=20):
    """Return one workload of clients, with faults for *duration* seconds and without changes."""
    rng = Random(f"clients {seed}")
    if workload == "replacement" or (workload is None and seed % 7 == 0):
        environment = Environment(voters=rng.choice([1, 2, 3, 3, 4]), forward=rng.random() < 0.3)
        return Plan(seed, environment, ("replacement",))
    workload = workload or ("requests", "watches", "locks", "streams", "watches", "locks")[seed % 6]
    drawn = rng.choice(["none", "follower", "one_node", "any", "any", "any"])
    environment = Environment(
        voters=rng.choice([3, 3, 3, 5]),
        level=rng.choice([4, 5, 6, None]),
        drift=0.1,
        heartbeat=0.13,
        snapshot_entries=rng.choice([40, 5_000]),
        forward=rng.random() < 0.5,
        lease_reads=rng.random() < 0.5,
        has_small_limits=True,
    )
    if workload in ("watches", "locks") and rng.random() < 0.25:
        environment = replace(environment, scarce_polls=rng.choice(["node", "process"]))
    events = {
        "none": [],
        "follower": _one_at_a_time(rng, plans.SILENCING, duration, ["follower"]),
        "one_node": _one_at_a_time(rng, plans.OF_ONE_NODE, duration, ["leader", "follower"]),
        "any": _overlapping(rng, [*plans.FAULTS, *_FELT_BY_CLIENTS * 3], duration),
    }[faults or drawn]
    beside = {"requests": ["blocking"], "locks": [] if events else ["crowd"]}.get(workload, [])
    return Plan(seed, environment, (workload, *beside), (), tuple(events), duration)


def edits(seed):
    """Return draws on a class that uses chance, which the operator edits while faults go on."""
    rng = Random(f"edits {seed}")
    start, level = rng.choice(_FIRST_EDITIONS)
    later = [one for one in ("Chancy", "Repaired", "Tabled", "Coloured") if rng.random() < 0.6]
    environment = replace(
        draw_environment(rng),
        voters=rng.choice([3, 3, 3, 4, 5]),
        has_class=True,
        editions=(*start, *later[-2:]) if start else (*(later[:-1] or ["Tabled"]), "Coloured"),
        part_bytes=rng.choice([None, 60, 60, 400]),
        level=level,
        snapshot_entries=rng.choice([None, 15, 40, 100]),
    )
    steps = [Step("upgrade", pause=0.5)] if level else []
    for _ in environment.editions[1:]:
        first = rng.choice(["edit", "edit_and_lead", "edit_and_lead"])
        after = rng.choice(["transfer", "replace", "join", "idle"])
        chosen = first, *rng.sample(_DURING_A_ROLLOUT, 2), "finish_rollout", after
        steps += (_draw_step(rng, one)._replace(pause=round(rng.random(), 2)) for one in chosen)
    kinds = [*rng.sample(plans.FAULTS, 3), *plans.OF_ONE_NODE]
    faults = rng.choice([_storm, _storm, _overlapping, lambda *_: []])(rng, kinds, len(steps))
    callers = (*plans.DRAWS, *rng.sample(["node command", "node fresh", "node follow"], 1))
    plan = Plan(seed, environment, callers, tuple(steps), tuple(faults), 2, checks_cores=False)
    return variations.with_time_for_snapshots(plan)


def raises(seed):
    """Return a cluster at an old version. Any four consecutive seeds have every obstacle."""
    rng, obstacle = Random(f"raises {seed}"), plans.OBSTACLES[seed % len(plans.OBSTACLES)]
    chance_of_a_class = {"large attributes": 1, "a different state": 0}.get(obstacle, 0.2)
    has_class = rng.random() < chance_of_a_class
    environment = Environment(
        voters=rng.choice([1, 2, 3] if obstacle == "no obstacle" else [3, 3, 4]),
        learners=rng.choice([0, 1]),
        has_class=has_class,
        level=rng.randint(5 if has_class else 4, 8),
        latency=rng.choice([0, 0.01, 0.04]),
        layout=rng.choice(["all", "one"]),
        forward=rng.random() < 0.5,
    )
    return Plan(seed, environment, (obstacle,))


def scenes(seed):
    """Return a scene. Only the tests run these, so the search has no row in the table."""
    return replace(list(SCENES.values())[seed % len(SCENES)], seed=seed)


def _draw_callers(rng, environment):
    """Return a few of all callers. Those that notice the most are chosen more often."""
    writes = ("command", "command", "once") if environment.has_class else (*plans.WRITES, "once")
    client = rng.choice(["client", "client", "sync", "custom", "custom"])
    chances = {f"node {rng.choice(writes)}": 0.6, f"{client} {rng.choice(writes[:-1])}": 0.6}
    chances |= {"node fresh": 0.4, f"{rng.choice(plans.SITES[1:])} fresh": 0.2}
    if environment.has_class:
        chances |= dict.fromkeys([*plans.LEADING, "node follow"], 0.6)
    else:
        chances |= {f"{rng.choice(plans.SITES)} model": 0.4} | dict.fromkeys(plans.PROGRAMS, 0.13)
        chances |= {"locks": 0.25, "node_locks": 0.2, "watches": 0.2, "node watch": 0.25}
    others = rng.sample(plans.calls(environment, plans.SITES), rng.choice([2, 4, 7]))
    chosen = [one for one, chance in chances.items() if rng.random() < chance]
    return tuple(dict.fromkeys([*chosen, *others]))


def _draw_step(rng, change):
    return Step(change, rng.choice([0, 0, 1, 2]), rng.choice([0, 1, 1, 2, "client", "sync"]))


def _draw_seconds(rng):
    return round(rng.choice([0.2, 0.2, 1, 1, 3, 3, 7, 7, 20]) * rng.uniform(0.5, 1), 2)


def _aim(rng, change, kinds):
    """Return up to two faults that follow one moment of *change*."""
    moment = rng.choice(["request", *plans.MOMENTS.get(change, ())])
    kinds = [one for one in kinds if one not in plans.OF_CLIENT_MACHINES]
    return tuple(
        Fault(
            rng.choice(rng.choice([kinds or plans.SILENCING, plans.SHARP])),
            rng.choice(["leader", "successor", "successor", "subject", "asker", "asker"]),
            round(number * rng.choice([0.005, 0.04, 0.5]) * rng.random(), 3),
            _draw_seconds(rng),
            moment,
        )
        for number in range(rng.choice([0, 1, 1, 2, 2]))
    )


def _one_at_a_time(rng, kinds, seconds, targets):
    faults, at = [], 0.0
    while (at := round(at + rng.uniform(0, 2), 2)) < seconds:
        length = round(rng.choice([3, 6, 15]) * rng.uniform(0.8, 1), 2)
        faults.append(Fault(rng.choice(kinds), rng.choice(targets), at, length))
        at += length + 4
    return faults


def _storm(rng, kinds, seconds):
    """Return many short faults, so that most of them meet the recovery from another."""
    return [
        Fault(
            rng.choice(kinds),
            rng.choice(["leader", "follower"]),
            round(rng.uniform(0, seconds), 2),
            rng.choice([0.05, 0.3, 0.8, 1.5]),
        )
        for _ in range(round(1.5 * seconds))
    ]


def _overlapping(rng, kinds, seconds):
    faults, at = [], 0.0
    while (at := at + rng.uniform(0, 2)) < seconds:
        lengths = [min(_draw_seconds(rng), 7) for _ in range(rng.choice([1, 1, 2, 3]))]
        for length in lengths:
            target = rng.choice(["leader", "follower"])
            faults.append(Fault(rng.choice(kinds), target, round(at + rng.random(), 2), length))
        at += max(lengths)
    return faults
