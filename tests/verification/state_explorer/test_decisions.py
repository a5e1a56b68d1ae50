"""The choices that the explorer tries stand for all possible decisions."""

from dataclasses import fields
from itertools import product

import pytest

from huffleraft.core import ClientRequested, Send
from huffleraft.core.decisions import Decisions
from huffleraft.core.rules import apply_rules
from huffleraft.scripts.scenario import Scenario
from tests.verification.state_explorer.decisions import UNLIMITED, AnyDecisions, Chooser

THREE_COMMANDS = ClientRequested(((101, b"a"), (102, b""), (103, b"ccc")))


def leader(limits):
    scenario = Scenario()
    scenario.execute(f"cluster n1 n2 {limits}")
    scenario.execute("elect n1")
    return scenario.cluster["n1"]


def outcomes(server):
    chooser = Chooser()
    return list(chooser.outcomes(lambda: chooser.step(server, THREE_COMMANDS)))


def test_the_explorer_chooses_every_field_of_the_decisions():
    chosen = {name for name in vars(AnyDecisions) if not name.startswith("_")}

    assert chosen == {field.name for field in fields(Decisions)}


def test_every_way_to_split_or_hold_back_entries_is_tried():
    splits = {
        tuple(len(effect.message.entries) for effect in effects if isinstance(effect, Send))
        for _, effects in outcomes(leader("batch 8"))
    }

    assert splits == {(), (1,), (2,), (3,), (1, 1), (1, 2), (2, 1), (1, 1, 1)}


@pytest.mark.parametrize("limits", ["batch 8", "batch 2", "batch 8 bytes_per_append=2"])
def test_any_budget_gives_an_outcome_that_the_explorer_tries(limits):
    server = leader(limits)
    tried = outcomes(server)

    for budget in product([-UNLIMITED, *range(-1, 6), UNLIMITED], repeat=2):
        decisions = Decisions(budget=lambda *_, budget=budget: budget)
        assert apply_rules(server, THREE_COMMANDS, decisions) in tried, budget
