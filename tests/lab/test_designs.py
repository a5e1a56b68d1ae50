"""No correct design is accused, and none hides a planted mistake."""

from itertools import count
from random import Random

import pytest

from huffleraft.lab import check_stage
from huffleraft.lab.rules import Stage
from huffleraft.lab.search import Search
from huffleraft.lab.stages import STEPS
from tests.lab.designs import DESIGNS, FIRST_STAGES, HARMLESS
from tests.lab.edits import mistaken, server_from, solution_to, with_clients
from tests.lab.mistakes import MISTAKES

pytestmark = pytest.mark.full

CELLS = [
    (design, name)
    for design in DESIGNS
    for name, (stage, *_) in MISTAKES.items()
    if stage >= FIRST_STAGES.get(design, 1) and name not in HARMLESS.get(design, ())
]
SAMPLE = Random(1).sample(CELLS, 200)


@pytest.mark.parametrize("design, name", SAMPLE)
def test_a_mistake_is_caught_in_its_stage_in_any_design(design, name, tmp_path):
    stage = Stage(MISTAKES[name][0])
    search = Search(DESIGNS[design](server_from(mistaken(MISTAKES[name]), tmp_path)), stage)
    seeds = count()
    while not search.try_seed(next(seeds)).broken:
        assert search.steps < STEPS[stage]


@pytest.mark.parametrize("design", DESIGNS)
def test_a_design_passes_the_first_runs(design, tmp_path):
    server = DESIGNS[design](server_from(with_clients(), tmp_path))
    explanation = check_stage(server, Stage.CLIENTS, range(12, 24))
    assert explanation is None, explanation


@pytest.mark.parametrize(
    "design, stage",
    [(one, stage) for one in DESIGNS for stage in range(FIRST_STAGES.get(one, 1), 8)],
)
def test_a_design_passes_without_a_gap(design, stage, tmp_path):
    server = DESIGNS[design](server_from(solution_to(max(stage, 6)), tmp_path))
    explanation = check_stage(server, stage, fail_on_gaps=True)
    assert explanation is None, explanation
