"""What one run does, and how to find the smallest part of it that fails."""

from dataclasses import dataclass, replace
from typing import NamedTuple

from tests.verification.service_simulator.environments import Environment

# Callers. A call is made at a site: on every `node`, by a `client`, by a `sync` client, or by a
# `custom` client, which has a random retry policy and may know only one node.
SITES = ("node", "client", "sync", "custom")
WRITES = ("set", "cas", "add", "transact")
_KEY_READS = ("get", "page", "scan", "stale_get", "changes", "fresh")
KEY_CALLS = (*WRITES, *_KEY_READS, "delete", "refused", "revoke", "model", "misuse")
HELD = ("lock", "watch", "lease", "held_lock", "regrant")
METHODS = ("command", "query", "raising", "fresh", "misuse")
NODE_METHODS = ("read", "stale_read", "met_wait", "short_wait", "long_wait", "vain_wait", "follow")
PROGRAMS = ("requests", "blocking", "watches", "streams", "locks", "node_locks", "flood")
DRAWS = ("node draw", "node draws", "client draw", "client latest")
LEADING = ("leader_loop", "fenced_calls")
OBSTACLES = ("an absent member", "a different state", "large attributes", "no obstacle")
"""Each stands for the whole workload of `old_clusters`, and says what keeps its version old."""

# Faults, which are methods of `Faults`.
SILENCING = ("freeze", "isolate", "partition")
OF_ONE_NODE = (*SILENCING, "kill", "freeze_and_kill", "disconnect", "reset")
OF_CLIENT_MACHINES = ("freeze_host", "kill_host", "isolate_host", "drop_responses")
FAULTS = (
    *OF_ONE_NODE,
    *("terminate", "abandon", "outage", "late_responses", "overload"),
    *("mute", "deafen", "cut_link", "slow_links"),
    *("slow_disk", "full_disk", "broken_disk"),
    *OF_CLIENT_MACHINES,
)
SHARP = ("freeze", "kill", "terminate", "disconnect", "reset")
"""The faults that take effect at once, and so are the best to aim."""

DISRUPTIVE = ("force_remove", "move", "risk_quorum", "wipe", "rejoin", "diverge")
"""Changes that the manual describes, but not as planned changes that fail no call."""

UNUSUAL = (*DISRUPTIVE, "remove_stopped", "mistake")

AFTER_FAULTS = ("transfer_to_restored", "rely_on_stopped")
"""Steps that wait until all faults are over. Only `variations` adds them, at the end of a plan."""

_HANDOVER = ("transfer", "told", "election")
_VOTERS = ("joint", "final")
MOMENTS = {
    **dict.fromkeys(["transfer", "transfer_to", "stop", "restart"], _HANDOVER),
    **dict.fromkeys(["remove", "replace", "swap"], ("transfer", "told", *_VOTERS)),
    **dict.fromkeys(["add", "join", "promote"], ("snapshot", *_VOTERS)),
    **dict.fromkeys(["add_learner", "start", "move"], ("snapshot", "final")),
    **dict.fromkeys(["force_remove", "remove_stopped"], _VOTERS),
    "upgrade": ("final",),
}
"""The moments at which a fault can meet each change, besides its `request`. See `aims`."""


def calls(environment, sites):
    """Return every caller that repeats one kind of call at one of *sites*."""
    if environment.has_class:
        kinds = {"sync": METHODS, "client": METHODS, "node": (*METHODS, *NODE_METHODS, "once")}
    else:
        kinds = {"sync": (*KEY_CALLS, "renew"), "client": (*KEY_CALLS, *HELD)}
        kinds["node"] = (*KEY_CALLS, *HELD, "once", "service")
    kinds["custom"] = (
        "fresh",
        *(("command", "raising") if environment.has_class else (*WRITES, "model")),
    )
    return [f"{site} {kind}" for site in sites for kind in (*kinds[site], "inspect")]


class Fault(NamedTuple):
    """A fault that begins *at* seconds after *moment*, on the node that has the role *target*."""

    kind: str
    target: str
    at: float
    seconds: float
    moment: str = "start"

    def __str__(self):
        return f"{self.kind}({self.target}, {self.at} s after {self.moment}, for {self.seconds} s)"


class Step(NamedTuple):
    """A method of `Changes`, for the member *of*, requested through a member or a client.

    Members are numbered when the step begins: 0 is the leader, and 1 the follower that started
    last. A step therefore keeps a meaning if earlier ones are dropped.
    """

    change: str
    of: int = 0
    via: int | str = 1
    pause: float = 0.0
    aimed: tuple[Fault, ...] = ()
    form: int = 0
    """The seed from which the change draws its arguments. With 0, they have the usual form."""

    def __str__(self):
        form = f", form {self.form}" if self.form else ""
        text = f"{self.change}({self.of}, via {self.via}{form})"
        return " with ".join([text, *map(str, self.aimed)])


@dataclass(frozen=True)
class Plan:
    """All its durations are multiplied by the pace of the environment."""

    seed: int
    environment: Environment
    callers: tuple[str, ...] = ()
    steps: tuple[Step, ...] = ()
    faults: tuple[Fault, ...] = ()
    seconds: float = 0.0
    """How long the callers run at least."""
    is_busy: bool = False
    """Whether calls are dense all the time, and not only around each event."""
    repeats_calls: bool = True
    checks_cores: bool = True
    """Whether the core's invariants and the monitor run, which takes a third of the CPU time."""

    @property
    def replaces_clusters(self):
        return "replacement" in self.callers

    @property
    def raises_an_old_cluster(self):
        return any(one in OBSTACLES for one in self.callers)

    @property
    def has_faults(self):
        return bool(self.faults) or any(one.aimed or one.change in DISRUPTIVE for one in self.steps)

    def __str__(self):
        parts = {"callers": self.callers, "changes": self.steps, "faults": self.faults}
        lines = [f"  {name}: {', '.join(map(str, part))}" for name, part in parts.items() if part]
        return "\n".join([str(self.environment), *lines])


def shrink(plan, fails):
    """Drop callers and events, until dropping any further one makes `fails(plan)` false."""
    while smaller := next(filter(fails, _smaller(plan)), None):
        plan = smaller
    return plan


def _smaller(plan):
    for name in ("callers", "faults", "steps"):
        for fewer in _fewer(getattr(plan, name)):
            yield replace(plan, **{name: fewer})
    for at, step in enumerate(plan.steps):
        for fewer in _fewer(step.aimed):
            steps = (*plan.steps[:at], step._replace(aimed=fewer), *plan.steps[at + 1 :])
            yield replace(plan, steps=steps)


def _fewer(items):
    """Yield *items* without all of them, then without each half, and so on down to single ones."""
    size = len(items)
    while size:
        for at in reversed(range(0, len(items), size)):
            yield items[:at] + items[at + size :]
        size //= 2
