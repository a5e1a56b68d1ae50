"""The rules that hold for every action. A new one gets these tests by being in `ACTIONS`."""

import asyncio
import shlex
from contextlib import suppress
from importlib import import_module
from pkgutil import iter_modules
from random import Random
from types import SimpleNamespace
from typing import get_args, get_type_hints
from unittest.mock import AsyncMock

import msgspec
import pytest

from jepsen_lite import replay
from jepsen_lite.machine.disks.values import DiskCounts, FlippedBit, Losses
from jepsen_lite.nemeses import faults
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import (
    ACTIONS,
    BY_VERB,
    links_between,
)
from jepsen_lite.nemeses.faults.action import Action
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.faults.line import Line, Subject
from jepsen_lite.nemeses.inject import inject
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.schedules.steps import Step
from jepsen_lite.nemeses.schedules.writing import schedule_of
from jepsen_lite.nemeses.table import Nodes
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeLossyNetwork, FakeProcess

ROLES = {"n1": "db", "n2": "app", "n3": "app"}
ROWS = {row.name: row for row in (*BUILT_IN, *MIXED)}
TRIAL = "message clients>entry:SET:1 during=write entry=app"
REQUIRED = {"custom": "custom n1 name=own", "message": f"{TRIAL} do=reset"}
SHORTEST = [REQUIRED.get(verb, f"{verb} {one.subject.value}") for verb, one in BY_VERB.items()]

LINK = {"source": "n2", "target": "clients"}
STORED = {
    "kill db,app.2": {"type": "Kill", "nodes": ["n1", "n3"]},
    "graceful-restart app.2 grace=2.5": {"type": "Terminate", "nodes": ["n3"], "grace": 2.5},
    "outage db": {"type": "Outage", "nodes": ["n1"]},
    "outage-restart db": {"type": "Restart", "nodes": ["n1"]},
    "outage-hang app.1>clients": {"type": "Hang", "links": [LINK], "resets": []},
    "cut app.1>clients reset=app.1>clients": {"type": "Cut", "links": [LINK], "resets": [LINK]},
    "slow app.1>clients by=0.25": {"type": "Delay", "seconds": [[LINK, 0.25]]},
    "loss app.1>clients share=0.25": {"type": "Loss", "links": [LINK], "probability": 0.25},
    "late-request app.1>clients every=3 by=0.5":
        {"type": "Disturb", "links": [LINK], "how": {"every": 3, "seconds": 0.5, "resets": False}},
    "power-loss all seed=4294967295 syncs=0":
        {"type": "PowerLoss", "nodes": [*ROLES], "seed": 2**32 - 1, "syncs": 0},
    "clock-jump db,app.1 by=-1.5,7.0": {"type": "ClockJump", "seconds": [["n1", -1.5], ["n2", 7]]},
    "disk-full db": {"type": "DiskTrouble", "node": "n1", "trouble": "disk-full"},
    "bit-flip db seed=7": {"type": "BitFlip", "node": "n1", "seed": 7},
    "replace-member app.1": {"type": "Replace", "node": "n2"},
    "custom db name='drop #1'": {"type": "Custom", "name": "drop #1", "node": "n1"},
    "transfer-leader to=app.2": {"type": "Transfer", "node": "n1", "to": "n3"},
}  # fmt: skip
"""Lines of schedules and faults of journals, as releases have written them."""


def step_of(text):
    return Step.parse(shlex.split(text, comments=True))


def parse(text, seed=0):
    step, names = step_of(text), Names(ROLES, has_leader=True)
    return step.action.parse(Line(step.verb, step.subject, step.options, step.seconds, names, seed))


def record_of(fault):
    return FaultRecord(1, "any", "", (), (), (), 0, "", 10**9, did_bite=True, fault=fault)


def written(fault):
    return schedule_of([record_of(fault)], Names(ROLES, has_leader=False), "")


@pytest.mark.parametrize("action", ACTIONS)
def test_an_action_is_complete_and_has_unique_verbs(action):
    members = {name: getattr(action, name) for name in dir(action) if not name.startswith("_")}

    assert [name for name, one in members.items() if getattr(one, "__isabstractmethod__", 0)] == []
    assert {BY_VERB[verb] for verb in action.verbs} == {action}


def test_the_union_has_every_action():
    names = [one.name for one in iter_modules(faults.__path__, f"{faults.__name__}.")]
    values = [one for name in names for one in vars(import_module(name)).values()]
    actions = {one for one in values if isinstance(one, type) and issubclass(one, Action)}

    assert {one for one in actions if hasattr(one, "verbs")} == set(ACTIONS)


@pytest.mark.parametrize("line", [*SHORTEST, *STORED, f"{TRIAL} which=later do=hold for=2"])
def test_an_action_is_read_back_from_a_schedule_and_from_a_journal(line):
    fault = parse(line)

    assert parse(written(fault), seed=1) == fault
    assert (
        msgspec.json.decode(msgspec.json.encode(record_of(fault)), type=FaultRecord).fault == fault
    )


@pytest.mark.parametrize("line", STORED)
def test_the_stored_forms_do_not_change(line):
    assert f"\n{line} " in written(parse(line))
    assert msgspec.json.decode(msgspec.json.encode(parse(line))) == STORED[line]


@pytest.mark.parametrize("line", [line for line in SHORTEST if line != REQUIRED["custom"]])
def test_a_built_in_action_needs_evidence_and_agrees_with_its_row(line):
    fault, row = parse(line), ROWS[step_of(line).similar_kind]

    assert not fault.had_effect(FaultEffect())
    assert fault.uses_disks == row.needs_disks
    assert fault.needs_mixed == (row.name not in BUILT_IN.names())
    assert (fault.in_simulation() == fault) == (row.works_on is not Nodes.REAL)


def classes_in(hint):
    """Yield the classes of the suite that a value of the type *hint* can contain."""
    parts = get_args(hint)
    if isinstance(hint, type) and hint.__module__.startswith("jepsen_lite."):
        yield hint
        hints = get_type_hints(hint)
        parts = [hints[name] for name in getattr(hint, "__match_args__", ())]
    for part in parts:
        yield from classes_in(part)


@pytest.mark.parametrize("line", [line for line in SHORTEST if parse(line).in_simulation()])
def test_a_saved_test_can_import_every_class_of_a_simulated_action(line):
    fault = parse(line).in_simulation()
    steps, saved = [replay.TimedFault(0, 1, "any", fault)], {}

    exec(replay.saved_test(replay.Plan(seed=1), steps, "once"), saved)

    assert saved["STEPS"] == steps
    offered = {getattr(replay, name) for name in replay.__all__}
    assert offered >= set(classes_in(type(fault)))


class Process(FakeProcess):
    async def terminate(self, grace):
        self.signal_kill()

    def family(self):
        return []


class Machine(FakeCluster):
    """A cluster with disks and clocks.

    `wrong` holds the active disk or clock fault of each node.
    """

    def __init__(self, folder):
        network = FakeLossyNetwork(links=links_between(ROLES))
        super().__init__(tuple(ROLES), folder, network, names_leader=False)
        self.nodes = {
            one: Process(one, folder, now=self.now, tell=None, lost=None) for one in ROLES
        }
        self.wrong = {}
        self.clocks = SimpleNamespace(set_offset=self.wrong.__setitem__, why_unread=lambda *_: None)
        disks = self.disks = AsyncMock()
        disks.set_trouble.side_effect = self.wrong.__setitem__
        disks.counts.side_effect = lambda: dict.fromkeys(
            ROLES, DiskCounts(writes=1, slow_syncs=disks.set_trouble.call_count)
        )
        disks.flip_bit.return_value = FlippedBit("log", 0, 0)
        disks.lose_power.return_value = Losses()

    async def own_fault(self, node, _nodes):
        self.wrong[node.name] = True
        yield True
        self.wrong[node.name] = False


def needs_only_a_cluster(line):
    action = step_of(line).action
    return not action.needs_mixed and action.subject is not Subject.MESSAGE


@pytest.mark.parametrize("is_applied", [True, False])
@pytest.mark.parametrize("line", list(filter(needs_only_a_cluster, SHORTEST)))
def test_an_interrupted_action_is_undone_and_counts_only_if_it_was_applied(
    tmp_path, monkeypatch, line, is_applied
):
    fault = parse(line)
    if not is_applied:
        monkeypatch.setattr(type(fault), "apply", AsyncMock(side_effect=InterruptedError))

    async def interrupt(journal):
        cluster = Machine(tmp_path)
        await cluster.restart(ROLES)
        injection = Injection(cluster, custom=cluster.own_fault)
        with suppress(InterruptedError):
            async with inject(fault, injection, journal, "any", Random(0)):
                assert set(ROLES) - set(cluster.running()) <= set(fault.stopped_nodes)
                assert {link for link, _ in cluster.proxy.faulty} == set(fault.affected_links)
                raise InterruptedError
        assert (cluster.running(), cluster.proxy.faulty) == (tuple(ROLES), set())
        assert not any(cluster.wrong.values())

    with Journal(tmp_path / "faults.jsonl") as journal:
        asyncio.run(interrupt(journal))

    [record] = journal.closed
    assert record.did_bite is is_applied
    assert "n1" in record.undo
