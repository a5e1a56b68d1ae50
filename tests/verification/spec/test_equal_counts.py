"""The code, in the place of the specification's handlers, reaches as many states as TLC does."""

from pathlib import Path

import pytest

from huffleraft.spec.tlc import Checker
from huffleraft.spec.tlc_output import read_dump
from huffleraft.spec.tools import Tools
from tests.verification.spec.count_states import COUNTS, MODELS, TLC_MODELS, reached
from tests.verification.spec.exploration import digest, world_of


@pytest.mark.full
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", MODELS)
def test_the_code_reaches_what_the_specification_reaches(name: str) -> None:
    assert reached(name)[1] == COUNTS[name]


FIGURE_8 = "ec7de3407054f58c"
"""Names the states of that model, all of them."""


@pytest.mark.long
@pytest.mark.timeout(300)
def test_the_code_reaches_the_very_states_that_are_recorded() -> None:
    assert digest(reached("small-figure8")[0]) == FIGURE_8


@pytest.mark.full
@pytest.mark.timeout(600)
def test_they_are_the_states_of_the_specification(tlc: Tools, tmp_path: Path) -> None:
    with Checker(tlc) as checker:
        report = checker.check(TLC_MODELS["small-figure8"], states=tmp_path / "all.dump")
    states = read_dump((tmp_path / "all.dump").read_text())

    assert report.counts == COUNTS["small-figure8"]
    assert digest(world_of(state.variables) for state in states) == FIGURE_8
