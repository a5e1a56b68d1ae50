"""The labs catch every planted mistake in its own stage, and pass every correct Raft.

CI tries fewer runs wherever a pass is expected. Elsewhere, these tests use the labs' own numbers.
"""

import os
import re

import pytest

from huffleraft.lab import check_stage, solution, solution_with_clients, solution_with_membership
from huffleraft.lab.rules import Stage
from tests.lab.edits import edited, mistaken, server_from, with_clients, with_membership
from tests.lab.mistakes import MISTAKES
from tests.lab.variants import CLIENT_VARIANTS, MEMBERSHIP_VARIANTS, VARIANTS
from tests.support.planted import first_in_ci

pytestmark = pytest.mark.full

IN_CI = bool(os.environ.get("HUFFLERAFT_CI"))


@pytest.mark.parametrize("stage", Stage)
def test_the_solution_passes_without_advice_or_gaps(stage):
    module = {6: solution_with_clients, 7: solution_with_membership}.get(stage, solution)
    seeds = range(60) if IN_CI and stage is Stage.MEMBERSHIP else None
    assert check_stage(module.Server, stage, seeds, advise=pytest.fail, fail_on_gaps=True) is None


@pytest.mark.parametrize("name", first_in_ci(CLIENT_VARIANTS))
def test_another_correct_way_to_serve_clients_passes(name, tmp_path):
    server = server_from(edited(CLIENT_VARIANTS[name], with_clients()), tmp_path)
    explanation = check_stage(server, Stage.CLIENTS, range(40) if IN_CI else None)
    assert explanation is None, explanation


@pytest.mark.parametrize("name", first_in_ci(MEMBERSHIP_VARIANTS))
def test_another_correct_way_to_change_voters_passes(name, tmp_path):
    server = server_from(edited(MEMBERSHIP_VARIANTS[name], with_membership()), tmp_path)
    explanation = check_stage(server, Stage.MEMBERSHIP, range(20) if IN_CI else None)
    assert explanation is None, explanation


@pytest.mark.parametrize("name", first_in_ci(VARIANTS))
def test_another_correct_raft_passes(name, tmp_path):
    server = server_from(edited(VARIANTS[name]), tmp_path)
    for stage in [Stage.SNAPSHOTS] if IN_CI else range(1, 6):
        explanation = check_stage(server, stage, range(40) if IN_CI else None)
        assert explanation is None, explanation


@pytest.mark.parametrize("name", first_in_ci(MISTAKES, per=lambda name: MISTAKES[name][1]))
def test_a_mistake_is_caught_in_its_stage_and_not_before(name, tmp_path, monkeypatch):
    stage, rule, *_ = MISTAKES[name]
    server = server_from(mistaken(MISTAKES[name]), tmp_path)
    if IN_CI:
        monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    for earlier in range(1, stage)[-1 if IN_CI or stage == Stage.MEMBERSHIP else 0 :]:
        explanation = check_stage(server, earlier, range(12) if IN_CI else None)
        assert explanation is None, explanation
    explanation = check_stage(server, stage)
    assert explanation is not None
    assert "had another result" not in explanation
    assert rule is None or f"The rule: {rule.statement}" in explanation, explanation
    assert IN_CI or len(re.findall(r" \d+\. n\d", explanation)) <= 50
