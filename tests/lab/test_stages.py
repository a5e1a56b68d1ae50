"""The labs catch every planted mistake in its own stage, and pass every correct Raft.

Where a pass is expected, most of these tests try fewer runs than the labs do.
"""

import re

import pytest

from huffleraft.lab import check_stage, solution, solution_with_clients, solution_with_membership
from huffleraft.lab.rules import Stage
from tests.lab.edits import edited, mistaken, server_from, with_clients, with_membership
from tests.lab.mistakes import MISTAKES
from tests.lab.variants import CLIENT_VARIANTS, MEMBERSHIP_VARIANTS, VARIANTS
from tests.support.planted import first_in_ci

pytestmark = pytest.mark.long

SCREEN_LINES = 50


@pytest.mark.full
@pytest.mark.parametrize("stage", Stage)
def test_the_solution_passes_without_advice_or_gaps(stage):
    module = {6: solution_with_clients, 7: solution_with_membership}.get(stage, solution)
    seeds = range(60) if stage is Stage.MEMBERSHIP else None
    assert check_stage(module.Server, stage, seeds, advise=pytest.fail, fail_on_gaps=True) is None


@pytest.mark.parametrize("name", first_in_ci(CLIENT_VARIANTS))
def test_another_correct_way_to_serve_clients_passes(name, tmp_path):
    server = server_from(edited(CLIENT_VARIANTS[name], with_clients()), tmp_path)
    explanation = check_stage(server, Stage.CLIENTS, range(40))
    assert explanation is None, explanation


@pytest.mark.parametrize("name", first_in_ci(MEMBERSHIP_VARIANTS))
def test_another_correct_way_to_change_voters_passes(name, tmp_path):
    server = server_from(edited(MEMBERSHIP_VARIANTS[name], with_membership()), tmp_path)
    explanation = check_stage(server, Stage.MEMBERSHIP, range(20))
    assert explanation is None, explanation


@pytest.mark.parametrize("name", first_in_ci(VARIANTS))
def test_another_correct_raft_passes(name, tmp_path):
    server = server_from(edited(VARIANTS[name]), tmp_path)
    explanation = check_stage(server, Stage.SNAPSHOTS, range(40))
    assert explanation is None, explanation


@pytest.mark.parametrize("name", first_in_ci(MISTAKES, per=lambda name: MISTAKES[name][1]))
def test_a_mistake_is_caught_in_its_stage_and_not_before(name, tmp_path, monkeypatch):
    stage, rule, *_ = MISTAKES[name]
    server = server_from(mistaken(MISTAKES[name]), tmp_path)
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    for earlier in range(1, stage)[-1:]:
        explanation = check_stage(server, earlier, range(12))
        assert explanation is None, explanation
    explanation = check_stage(server, stage)
    assert explanation is not None
    assert "had another result" not in explanation
    assert rule is None or f"The rule: {rule.statement}" in explanation, explanation


@pytest.mark.parametrize("name", ["always-truncates", "figure-8"])
def test_an_explanation_is_shrunk_until_it_fits_on_a_screen(name, tmp_path, monkeypatch):
    """These runs are too long as found. Some other mistakes need more steps, however shrunk."""
    server = server_from(mistaken(MISTAKES[name]), tmp_path)

    def count_steps():
        return len(re.findall(r" \d+\. n\d", check_stage(server, MISTAKES[name][0])))

    shrunk = count_steps()
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    assert 0 < shrunk <= SCREEN_LINES < count_steps()
