"""Which nodes an outage takes away, restarts and excuses."""

import asyncio
from collections import Counter, defaultdict
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock

import pytest

from jepsen_lite import Role
from jepsen_lite.machine.proxy.commands import Bypass
from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.nemesis import Nemesis
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.outage import OUTAGE
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.run.launch import new_run
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.jepsen_lite.run.toy.targets import Toy
from tests.support.virtual_time import InstantLoop

ROLES = {
    "a": Role("app"),
    "d": Role("database", clients=False, failover=False),
    "r": Role("replica", clients=False),
    "w": Role("worker", clients=False),
}


class System(FakeCluster):
    """*calls* is a text such as "a1>d a2>d". A node's first letter stands for its role."""

    def __init__(self, folder, calls, *, has_roles=True, names_leader=False, bypasses=()):
        names = sorted(set(calls.replace(">", " ").split()))
        super().__init__(names, folder, FakeNetwork(), names_leader=names_leader)
        links = (Link(*call.split(">")) for call in calls.split() if ">" in call)
        self.proxy.counts = defaultdict(Counter, {link: Counter(dials=1) for link in links})
        self.proxy.bypasses = AsyncMock(return_value=bypasses)
        self.roles = {name: ROLES[name[0]] for name in names if has_roles}
        self.excused, self.killed_in_lull, self.crowded = {}, set(), []

    async def kill(self, nodes):
        self.excused.setdefault(nodes[0], set(self.supervisor.excused))
        return await super().kill(nodes)

    @asynccontextmanager
    async def crowd(self, nodes):
        self.crowded.append((nodes, set(self.supervisor.excused)))
        yield

    @asynccontextmanager
    async def pause_clients(self):
        yield
        self.killed_in_lull |= self.nodes.keys() - self.running()


@pytest.fixture
def run(tmp_path):
    async def main(calls, kind=OUTAGE, recovery_seconds=20, **traits):
        system = System(tmp_path, calls, **traits)
        await system.restart(system.nodes)
        expected = Expectations(
            recovery_seconds=recovery_seconds,
            pause_clients=system.pause_clients,
            crowd=system.crowd,
        )
        options = {"seed": 1, "time_limit": 1e-9, "pace": Pace.lasting(1), "expected": expected}
        with Journal(tmp_path / "faults.jsonl") as journal:
            outcome = await Nemesis(system, journal, [kind], **options).run()
        assert (outcome.unbitten, system.supervisor.excused) == ((), {})
        system.first_steps = [one for one in outcome.faults if one.kind.startswith("outage-")]
        system.faults = outcome.faults[len(system.first_steps) :]
        system.gaps = [gap.code for gap in outcome.gaps]
        return system

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        yield lambda *arguments, **traits: runner.run(main(*arguments, **traits))


def steps(system):
    """Return the roles of the nodes of each outage, with a plus before each restart."""
    return "".join(
        {"outage": " ", "restart": "+"}[one.kind] + "".join(node[0] for node in one.nodes)
        for one in system.faults
    ).strip()


@pytest.mark.parametrize(
    "calls, traits, expected",
    [
        ("a1>d a2>d", {}, "d+a"),
        ("a>d", {}, "d+a d"),
        ("a1>d a2>d w>d", {}, "d+w d+a"),
        ("a>d a>r", {}, "d+a r+a d r"),
        ("a1>d a2>d a1>r1 a2>r1 r2>r1", {}, "d+a rr+a"),
        ("a1>a2 a2>a1", {}, "a"),
        ("a>d w>d", {"has_roles": False}, "d+a+w d"),
        ("a>d d>a w>d d>w", {"has_roles": False}, "d"),
        ("a>d w>d d>w", {"has_roles": False, "names_leader": True}, "w"),
    ],
)
def test_each_calling_role_both_keeps_a_connection_and_restarts(run, calls, traits, expected):
    system = run(calls, **traits)
    assert (steps(system), system.gaps) == (expected, [])


def test_no_restart_erases_the_damage_of_a_caller_that_kept_its_connection(run):
    calls = " ".join(f"a{number}>{role}" for number in range(6) for role in "drw")
    restarted = [one.nodes for one in run(calls).faults if one.kind == "restart"]
    assert (len(restarted), len(set(restarted))) == (3, 1)


def test_a_caller_restarts_early_in_an_outage_of_about_the_recovery_time(run):
    outage, restart = run("a1>d a2>d").faults
    assert outage.begin_ns < restart.begin_ns < outage.end_ns - 15e9
    assert outage.end_ns - outage.begin_ns == pytest.approx(18e9)


def test_only_the_nodes_that_depend_on_the_role_may_exit(run):
    assert run("w>r r>d a").excused["d"] == {"r", "w"}


def test_a_peer_may_not_exit(run):
    assert list(run("a1>a2 a2>a1").excused.values()) == [set()]


def test_the_clients_rest_only_before_the_outage_of_a_role_that_workers_call(run):
    assert run("a>d w>r").killed_in_lull == {"r"}


@pytest.mark.parametrize("calls", ["a d", "a>d"])
def test_a_connection_around_the_proxy_narrows_the_pass(run, calls):
    assert run(calls, bypasses=[Bypass("a", "d", 1, is_udp=False)]).gaps == ["out-of-reach"]


def test_it_does_not_apply_to_nodes_that_call_nobody(run):
    system = run("a d")
    assert (system.faults, system.gaps) == ((), ["not-applicable"])


@pytest.mark.parametrize("is_added", [False, True])
@pytest.mark.parametrize("usual", ["kill-one", "kill"])
@pytest.mark.parametrize("workload", ["lock", "set"])
def test_an_added_outage_demands_no_more_than_the_target_promises(run, workload, usual, is_added):
    target = type("Modest", (Toy,), {"faults": (usual,)})
    given = {"is_optional": is_added, "usual_kinds": frozenset({"pause-one"})}
    faults = new_run(target, faults="outage", workload=workload, **given).faults

    system = run("a1>r1 a2>r2", faults.substitutes.get(OUTAGE, OUTAGE))

    assert steps(system) == ("r" if is_added and usual == "kill-one" else "rr+a")
    assert {one.target for one in system.first_steps} == {system.faults[0].target}
    is_brief = all(one.end_ns - one.begin_ns < 2e9 for one in (*system.first_steps, *system.faults))
    assert is_brief == bool(system.gaps) == (is_added and workload == "lock")


def test_each_step_reaches_every_called_role_before_the_next_and_restarts_no_caller(run):
    faults = run("a>d a>r").first_steps
    assert [f"{one.kind} {one.target[0]}" for one in faults] == [
        *("outage-restart d", "outage-restart r", "outage-hang d", "outage-hang r"),
        *["outage-stall d"] * 10,
        *["outage-stall r"] * 10,
    ]
    hang = faults[2]
    assert (hang.nodes, set(hang.links)) == ((), {("a", "d"), ("d", "a")})
    assert hang.end_ns - hang.begin_ns == pytest.approx(10e9)


@pytest.mark.parametrize("recovery_seconds, seconds", [(20, 10), (1, 1)])
def test_a_restart_lasts_as_long_as_a_hang_and_no_less_than_other_faults(
    run, recovery_seconds, seconds
):
    restart = run("a>d", recovery_seconds=recovery_seconds).first_steps[0]
    assert (restart.end_ns - restart.begin_ns) / 1e9 == pytest.approx(seconds, rel=0.3)


def test_in_a_hang_the_dependents_may_exit_and_those_with_clients_get_more(run):
    assert run("a1>r r>d a2").crowded[0] == (["a1"], {"a1", "r"})


def test_a_caller_may_still_exit_while_the_next_role_has_its_turn(run):
    assert run("a>d w>r").excused["r"] == {"a", "w"}


def test_peers_get_only_the_last_step(run):
    assert run("a1>a2 a2>a1").first_steps == []


@pytest.mark.parametrize("usual", ["crash", "slow", "pause-one", "isolate-one"])
def test_an_added_outage_hangs_only_if_the_faults_have_pauses_or_partitions(run, usual):
    faults = new_run(Toy, faults="outage", is_optional=True, usual_kinds=frozenset({usual})).faults
    system = run("a>d", faults.substitutes[OUTAGE])
    hangs = usual.endswith("-one")
    assert (len(system.first_steps), system.gaps) == ((12, []) if hangs else (1, ["method-limit"]))
