"""Runs call each hook when the manual's table says so, and at no other time.

Programs rely on that table. If a change makes this fail, it probably breaks some of them.
"""

import inspect
import re
from collections import Counter
from contextlib import asynccontextmanager
from functools import wraps
from pathlib import Path

import pytest

from jepsen_lite import Target, Verdict, Workload
from jepsen_lite.workload import Backlog
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.processes import ClientProcesses
from tests.jepsen_lite.run.virtual import Client, Virtual, run_virtually

pytestmark = pytest.mark.long

PAGE = Path(__file__).parents[3] / "docs" / "jepsen-lite" / "target-reference.md"
PHASES = BEFORE, DURING, AFTER = range(3)
ROW_OF = {
    "Client.add": "an operation of the client",
    "Client.elements": "an operation of the client",
    "Client.finished": "an operation of the client",
    "Target.poke": "a fault of your own",
    "Target.holds": "an invariant",
}


def documented():
    """Return the cells of each hook in the manual's table."""
    section = PAGE.read_text("utf-8").split("## When hooks are called")[1].split("\n## ")[0]
    rows = [line.split("|")[1:5] for line in section.splitlines() if line.startswith("|")][2:]
    return {
        hook: [cell.strip() for cell in cells]
        for names, *cells in rows
        for hook in re.findall(r"`(.+?)`", names) or [names.strip()]
    }


def hooks_of(kind):
    names = (name for name, _ in inspect.getmembers(kind, inspect.isroutine))
    return [name for name in names if name[0] != "_" and name != "own_run"]  # That is private.


class FullClient(Client):
    async def setup(self, workload): ...

    async def close(self): ...

    async def finished(self):
        is_stuck = self.target.is_stuck and self.target.progress.journal.closed
        return 1 if is_stuck else len(self.target.added)


class FullWorkload(Workload):
    name, model, methods = "full", "set", Set.methods

    def __init__(self, offered):
        self.set = Set(offered)

    def request(self, rolls):
        return self.set.request(rolls)

    async def perform(self, call, request):
        return await self.set.perform(call, request)

    def final(self):
        return self.set.final()

    async def backlog(self, call):
        finished = await call("finished")
        return Backlog(frozenset(), finished, {"n1": finished})


class FullTarget(Virtual):
    """Has every hook. If it *is_stubborn*, it needs a member and an operator after the load."""

    nodes, failover, intervene_seconds = 3, False, 1
    phase, is_stubborn, is_stuck, needs_operator = BEFORE, False, False, False

    async def version(self): ...

    async def prepare(self, me, nodes): ...

    async def once(self, me, nodes): ...

    async def form_cluster(self, nodes): ...

    async def client(self, node):
        return FullClient(self, node)

    async def ready(self, node):
        return not self.needs_operator

    async def leader(self, nodes):
        return nodes[0]

    async def intervene(self, nodes):
        self.needs_operator = False

    async def remove_member(self, old, nodes):
        if self.is_stubborn and self.phase != AFTER:
            raise ConnectionError

    async def add_member(self, new, nodes):
        self.needs_operator = self.is_stubborn

    def extra_faults(self):
        return {"poke": self.poke}

    async def poke(self, node, nodes):
        self.needs_operator = True
        return True

    def extra_workloads(self):
        return {"full": FullWorkload}

    def invariants(self):
        return [self.holds]

    def holds(self, history): ...


def spy(function, note):
    def plain(*arguments):
        note()
        return function(*arguments)

    async def asynchronous(*arguments):
        return await plain(*arguments)

    return wraps(function)(asynchronous if inspect.iscoroutinefunction(function) else plain)


def record(folder, faults, **settings):
    """Return the verdict of a run, and its calls as pairs of a hook and a phase."""
    target, calls, at_work = FullTarget(), [], ClientProcesses.at_work
    vars(target).update(settings)

    @asynccontextmanager
    async def load(processes):
        target.phase = DURING
        try:
            async with at_work(processes):
                yield
        finally:
            target.phase = AFTER

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ClientProcesses, "at_work", load)
        for kind in FullTarget, FullClient, FullWorkload:
            for name in hooks_of(kind):
                hook = f"{kind.__name__.removeprefix('Full')}.{name}"
                row, method = ROW_OF.get(hook, hook), getattr(kind, name)
                function = getattr(method, "__func__", method)
                noting = spy(function, lambda row=row: calls.append((row, target.phase)))
                patch.setattr(kind, name, noting if function is method else classmethod(noting))
        results = run_virtually(target, folder, workload="full", faults=faults, time_limit=5)
    return results.valid, calls


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("hooks")
    verdicts, calls = zip(
        record(folder / "usual", "kill-one,members,poke"),
        record(folder / "stubborn", "members", is_stubborn=True),
        record(folder / "stuck", "poke", is_stuck=True),
        record(folder / "swept", "every-message"),
        strict=True,
    )
    assert verdicts == (Verdict.TRUE, Verdict.UNKNOWN, Verdict.UNKNOWN, Verdict.TRUE)
    return calls


def test_the_table_has_every_hook():
    hooks = {f"{kind.__name__}.{name}" for kind in (Target, Workload) for name in hooks_of(kind)}
    assert documented().keys() == {*hooks, *ROW_OF.values(), "Client.setup", "Client.close"}


def test_the_calls_are_those_of_the_table(runs):
    *unswept, swept = counts = [Counter(calls) for calls in runs]

    def cell(call, promise):
        times = {one[call] for one in counts}
        exact = {"once": {1}, "once per role": {1}, "once per node": {3}}
        if promise == "any time" or times == exact.get(promise):
            return promise
        if any(one[call] for one in unswept):
            return "yes"
        return "in a sweep" if swept[call] else "no"

    table = documented()
    seen = {hook: [cell((hook, at), table[hook][at]) for at in PHASES] for hook in table}
    assert seen == table


@pytest.mark.parametrize(
    "phase, order",
    [
        (BEFORE, "Target.version Target.prepare Target.commands Target.form_cluster Target.ready"),
        (BEFORE, "Target.prepare Target.once Target.commands"),
        (BEFORE, "Target.ready Target.client Client.setup Workload.setup Workload.probe"),
        (AFTER, "Target.ready Workload.final Workload.expects_more Workload.confirm_progress"),
    ],
)
def test_the_first_calls_come_in_the_documented_order(runs, phase, order):
    firsts = [runs[0].index((hook, phase)) for hook in order.split()]
    assert firsts == sorted(firsts)
