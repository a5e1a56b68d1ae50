"""The pages on the core in docs/embed describe everything that an embedder can meet."""

import re
from pathlib import Path
from typing import get_args

import pytest

from huffleraft import core, driver

FOLDER = Path(__file__).parents[3] / "docs" / "embed"
PAGE = (FOLDER / "core.md").read_text("utf-8")
REFERENCE = (FOLDER / "core-reference.md").read_text("utf-8")


def table(heading):
    """Return the names that start a piece of code in the first column under *heading*."""
    section = REFERENCE.split(f"\n### {heading}\n")[1].split("\n#")[0]
    cells = re.findall(r"^\| (`.*?) \|", section, re.MULTILINE)
    return {name for cell in cells for name in re.findall(r"`(\.?\w+)[^`]*`", cell)}


@pytest.mark.parametrize(
    "heading,union", [("Events", core.Event), ("Effects", core.Effect), ("Outcomes", core.Outcome)]
)
def test_each_event_effect_and_outcome_has_a_row(heading, union):
    assert table(heading) == {kind.__name__ for kind in get_args(union)}


def test_each_reason_has_a_row():
    assert table("Reasons for a rejection") == {reason.name for reason in core.Reason}


def test_each_exported_name_and_each_method_of_the_two_drivers_has_a_row():
    members = {*vars(driver.Replica), *vars(driver.Driver)}
    methods = {f".{name}" for name in members if not name.startswith("_")}

    assert {*driver.__all__, *methods} - table("`huffleraft.driver`") == set()


def test_the_obligations_are_those_of_the_core():
    def obligations(text):
        found = re.findall(r"^- \**(O\d)\** +(.*(?:\n  .*)*)", text, re.MULTILINE)
        return [(name, words.split()) for name, words in found]

    assert len(obligations(PAGE)) == 7
    assert obligations(PAGE) == obligations(core.__doc__)
