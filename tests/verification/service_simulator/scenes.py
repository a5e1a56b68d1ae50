"""Small plans, most of which once failed. Unlike a seed, they survive changes to the presets."""

from tests.verification.service_simulator.environments import Environment
from tests.verification.service_simulator.plans import DRAWS, LEADING, Fault, Plan, Step

_HANGS = Step("remove", via=0, aimed=(Fault("freeze", "successor", 0, 3, "transfer"),))
_CLOSES = Fault("reset", "asker", 0, 0.01, "joint"), Fault("terminate", "asker", 0.02, 1, "joint")
_JOINS = ("add_learner", "final"), ("move", "final"), ("add", "joint")
_TWO_LEAVE = 16
"""With this form, `combine` removes the leader and a follower."""


def _loses(moment):
    """Return faults that kill the leader when it has sent an entry, but has not stored it."""
    return Fault("full_disk", "leader", 0, 0.4, moment), Fault("kill", "leader", 0.3, 2.5, moment)


def _scene(environment, callers=(), steps=(), faults=()):
    return Plan(0, environment, tuple(callers), tuple(steps), tuple(faults), seconds=1)


def _outrun(*steps):
    """Return a scene without faults, in which the writes make one voter need a snapshot."""
    far = Environment(latency=0.25, layout="one", heartbeat=0.5, election_min=3, snapshot_entries=6)
    return Plan(0, far, ("node set",), steps, seconds=1, is_busy=True)


SCENES = {
    "a successor hangs": _scene(Environment(), steps=[_HANGS]),
    "one successor of four hangs": _scene(Environment(voters=5), steps=[_HANGS]),
    "a leader's connections close": _scene(
        Environment(has_class=True), LEADING, faults=[Fault("disconnect", "leader", 2, 1)]
    ),
    "a leader leaves one voter behind": _scene(
        Environment(voters=2, has_class=True), LEADING, [Step("force_remove")]
    ),
    "many keys expire on long links": _scene(
        Environment(latency=0.25, layout="all", heartbeat=0.3, election_min=2), ["flood"]
    ),
    "the asking node closes": _scene(
        Environment(voters=5), ["node watch"], [Step("remove", 2, aimed=_CLOSES)]
    ),
    "the only node hangs": _scene(
        Environment(voters=1),
        steps=[Step("add", pause=12)],
        faults=[Fault("freeze", "leader", 1, 2.5)],
    ),
    "a follower is cut off": _scene(
        Environment(), ["node set", "node get"], faults=[Fault("partition", "follower", 1, 12)]
    ),
    "a distant follower forwards to a leader that is removed": _scene(
        Environment(voters=5, latency=0.04, layout="one"),
        ["node add", "node set", "node cas"],
        [Step("remove", via=0, pause=1)] * 2,
    ),
    "a follower hangs while clients read": _scene(
        Environment(),
        ["node fresh", "client get", "client stale_get", "client inspect"],
        faults=[Fault("freeze", "follower", 1, 12)],
    ),
    "a leader is cut off in its block": _scene(
        Environment(has_class=True),
        [*LEADING, "node fresh", "node command"],
        faults=[Fault("partition", "leader", 2, 4)],
    ),
    "a member restarts far behind": _scene(
        Environment(disk_seconds=0.01), ["flood"], [Step("stop", 1), Step("start", pause=2)]
    ),
    "members are wiped and damaged": _scene(
        Environment(verify_interval=2), ["node model"], [Step("wipe", 1), Step("diverge")]
    ),
    "the near follower restarts": _scene(
        Environment(latency=0.05, layout="one"),
        ["client held_lock", "node add"],
        [step for _ in range(2) for step in (Step("stop", 2), Step("start", pause=4))],
    ),
    "a leader loses the entries that add a node": _scene(
        Environment(voters=1, disk_seconds=0.004),
        steps=[Step(change, aimed=_loses(moment)) for change, moment in _JOINS],
    ),
    "a snapshot reaches a waiting follower": _scene(
        Environment(has_class=True, latency=0.01, layout="all", snapshot_entries=6),
        ["node follow", "node command"],
        faults=[Fault("partition", "follower", 1, 6)],
    ),
    "a firewall forgets the leader's connections": _scene(
        Environment(has_firewall=True),
        ["node set", "client get"],
        faults=[Fault("isolate", "leader", 1, 1)],
    ),
    "a follower has a backlog when the leader stops": _scene(
        Environment(),
        faults=[Fault("slow_commands", "follower", 1, 7), Fault("terminate", "leader", 6, 1)],
    ),
    "a follower has a backlog when the leader dies": _scene(
        Environment(has_class=True),
        faults=[Fault("slow_commands", "follower", 1, 7), Fault("kill", "leader", 6, 1)],
    ),
    "a snapshot breaks on long links": _scene(
        Environment(latency=0.04, layout="all", snapshot_entries=6),
        ["node watch", "outrun"],
        faults=[
            Fault("disconnect", "follower", 1, 1.5),
            Fault("reset", "successor", 0, 0.01, "snapshot"),
        ],
    ),
    "two followers die while the others write": _scene(
        Environment(voters=5, latency=0.01, layout="all"),
        ["node set", "node add"],
        faults=[Fault("kill", "follower", 4, 1), Fault("kill", "follower", 4.2, 1)],
    ),
    "two members leave at once": _scene(
        Environment(voters=5), ["node set"], [Step("combine", form=_TWO_LEAVE)]
    ),
    "one voter grows and hands over in its block": _scene(
        Environment(voters=1, has_class=True, latency=0.01, layout="all"),
        LEADING,
        [Step("add", pause=4), Step("transfer")],
    ),
    "the leader hangs while locks are held": _scene(
        Environment(latency=0.025, layout="all"),
        ["client held_lock", "node held_lock"],
        faults=[Fault("freeze", "leader", 17.8, 8)],
    ),
    "leaders halt in the periodic task": _scene(
        Environment(voters=2, has_class=True, latency=0.04, layout="all", disk_seconds=0.08),
        ["leader_loop", "node command", "client command"],
        faults=[Fault("broken_disk", "leader", 1 + 2.1 * number, 0.2) for number in range(6)],
    ),
    "pages are read between flushes": Plan(
        0,
        Environment(voters=1, disk_seconds=0.03, snapshot_entries=40, has_small_limits=True),
        ("node model", "client model"),
        seconds=10,
        is_busy=True,
    ),
    "a distant voter is outrun and asked to lead": _outrun(
        *(Step("transfer_to", of, via=0) for of in (1, 2, 1))
    ),
    "only a distant voter stays": _outrun(Step("combine", via=0, form=_TWO_LEAVE)),
    "one follower replaces its forgotten connections": _scene(
        Environment(has_firewall=True),
        faults=[Fault("deafen", "leader", 1, 0.3), Fault("reset", "follower", 1.2, 0.3)],
    ),
    "a leader is cut off amid draws, and leads again": _scene(
        Environment(
            has_class=True,
            editions=("Tabled",),
            part_bytes=60,
            latency=0.01,
            layout="all",
            snapshot_entries=40,
        ),
        DRAWS,
        [Step("transfer_to", 2, pause=4), Step("transfer_to", 2, pause=0.5)],
        [Fault("partition", "leader", 1, 2), Fault("kill", "leader", 6, 0.5)],
    ),
    "members die between the parts of a change": _scene(
        Environment(
            has_class=True,
            editions=("Chancy",),
            part_bytes=60,
            snapshot_entries=15,
            has_small_limits=True,
        ),
        DRAWS,
        faults=[Fault("kill", "follower", 1 + 0.5 * number, 0.2) for number in range(4)],
    ),
    "the only member with the new edition dies": _scene(
        Environment(has_class=True, editions=("Chancy", "Repaired")),
        ["node draw", "client draw"],
        [Step("edit_and_lead"), Step("finish_rollout", pause=20)],
        [Fault("kill", "leader", 2, 15)],
    ),
    "the only member with the new edition restarts": _scene(
        Environment(
            has_class=True,
            editions=("Chancy", "Repaired"),
            voters=4,
            latency=0.1,
            layout="one",
            election_min=1,
            forward=True,
        ),
        ["node draw", "client draw"],
        [Step(one, pause=0.5) for one in ("edit_and_lead", "restart", "finish_rollout")],
    ),
    "an older edition is asked to lead": _scene(
        Environment(has_class=True, editions=("Chancy", "Coloured")),
        DRAWS,
        [Step(one, pause=0.3) for one in ("edit_and_lead", "let_an_older_lead", "finish_rollout")],
    ),
    "a follower hangs before its first leader": _scene(
        Environment(latency=0.04, layout="all", snapshot_entries=6),
        faults=[Fault("outage", "leader", 0.5, 0.01), Fault("freeze", "follower", 1, 3)],
    ),
    "a client adds a member that has stopped": _scene(
        Environment(latency=0.1, layout="all", election_min=1),
        steps=[Step("rely_on_stopped", 1, via="client")] * 6,
    ),
    "hasty readers watch without room for long polls": Plan(
        0, Environment(scarce_polls="process", has_hasty_readers=True), ("watches",), seconds=6
    ),
}
