"""The rules and the policies meet only through `Decisions`."""

import ast
from dataclasses import fields, replace
from itertools import product
from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.core import ClientRequested, Follower, Limits, SnapshotTaken, Timer, TimerExpired
from huffleraft.core.decisions import Decisions
from huffleraft.core.invariants import check_step
from huffleraft.core.rules import apply_rules
from tests.huffleraft.core.building import appended, durable, follower, leader, receive, sent
from tests.huffleraft.core.test_figure_5_3 import compacted

CORE = Path(core.__file__).parent
NOTES = {"pace", "retention", "stalled_checks", "doubted_checks", "skips", "disk_witness"}


def nodes_in(folder):
    for file in folder.glob("*.py"):
        yield from ast.walk(ast.parse(file.read_text("utf-8")))


def test_the_rules_neither_read_nor_write_a_note():
    names = {getattr(node, "attr", None) or getattr(node, "arg", None) for node in nodes_in(CORE)}

    assert "match_index" in names
    assert not names & NOTES


def test_the_policies_replace_only_notes_and_the_records_that_hold_them():
    replaced = {
        keyword.arg
        for node in nodes_in(CORE / "policies")
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "replace"
        for keyword in node.keywords
    }
    inside_notes = {field.name for field in (*fields(core.Pace), *fields(core.Retention))}

    assert replaced - inside_notes == NOTES | {"role", "progress"}


def decided(server, event, **decisions):
    new, effects = apply_rules(server, event, Decisions(**decisions))
    check_step(server, event, new, effects)
    return new, effects


def in_office(**limits):
    return receive(leader(term=1, limits=Limits(**limits)), appended("1:1", 2, term=2))[0]


def test_only_a_leader_steps_down_and_a_follower_stays_sticky():
    check = TimerExpired(Timer.CHECK_QUORUM)
    sticky = replace(follower(), role=Follower("n2", sticky=True))

    assert decided(in_office(), check)[0].leader == "n1"
    assert decided(in_office(), check, step_down=True)[0].role == Follower()
    assert decided(sticky, check, step_down=True) == (sticky, ())


def test_sitting_out_only_restarts_the_election_timer():
    timeout, restart = TimerExpired(Timer.ELECTION), core.ResetTimer(Timer.ELECTION)

    assert decided(follower(), timeout, sit_out=True) == (follower(), (restart,))
    assert decided(in_office(), timeout, sit_out=True) == (in_office(), ())


@pytest.mark.parametrize("keep_from, first", [(None, 7), (-1, 4), (4, 4), (6, 6), (7, 7), (99, 7)])
def test_a_decision_can_only_keep_more_of_the_log(keep_from, first):
    server, _ = decided(compacted(), ClientRequested(((1, b"x"), (2, b"y"))))
    server, _ = receive(durable(server), appended("5:2", 7, term=2, source="n3"))

    assert decided(server, SnapshotTaken(7), keep_from=keep_from)[0].log.first_index == first


@pytest.mark.parametrize("count, size", list(product((-1, 0, 1, 99), (-1, 0, 2, 99))))
def test_a_budget_can_only_lower_the_limits(count, size):
    server = in_office(entries_per_append=3, appends_in_flight=1)
    commands = ClientRequested(tuple(enumerate([b"x"] * 5)))

    _, effects = decided(server, commands, budget=lambda *_: (count, size))

    expected = [min(count, max(size, 1), 3)] if count > 0 else []
    assert [len(request.entries) for request in sent(effects, "n2")] == expected
