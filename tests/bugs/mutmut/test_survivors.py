"""The page about mutation testing explains each surviving mutant, and names existing modules."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import huffleraft.core
from tests.bugs.mutmut.page import PAGE, row, section, section_in, with_section
from tests.bugs.mutmut.parts import PARTS
from tests.bugs.mutmut.survivors import REASONS

pytestmark = pytest.mark.long

CORE = Path(huffleraft.core.__file__).parent
ADVICE = "run make mutation PART={} ARGS=--write, and explain new survivors in survivors.py"


def test_each_explanation_of_a_surviving_core_mutant_quotes_an_existing_line() -> None:
    lines = {line.strip() for file in CORE.rglob("*.py") for line in file.read_text().splitlines()}

    assert [removed for removed, _ in REASONS["core"] if removed not in lines] == []


def test_the_mutation_report_names_only_core_modules_that_exist() -> None:
    text = section_in(PAGE.read_text("utf-8"), PARTS["core"])
    modules = set(re.findall(r"^\| ([\w.]+) \| \d", text, re.MULTILINE))

    assert modules
    for module in modules:
        assert (CORE / f"{module.replace('.', '/')}.py").is_file(), ADVICE.format("core")


@pytest.mark.parametrize("name", PARTS)
def test_the_mutation_report_explains_every_surviving_mutant(name: str) -> None:
    text = section_in(PAGE.read_text("utf-8"), PARTS[name])
    survivors = {line for line in text.splitlines() if line.startswith("| `")}
    explained = {row(*change, reason) for change, reason in REASONS[name].items()}

    assert survivors <= explained, ADVICE.format(name)


def test_new_results_replace_only_their_own_section_of_the_mutation_report() -> None:
    core, checkers = PARTS["core"], PARTS["checkers"]
    old, new = (section(core, ["huffleraft.core.log.x_f"], [], seed, 9) for seed in (1, 2))
    other = section(checkers, ["jepsen_lite.checkers.transactions.graph.x_f"], [], None, 1)
    page = with_section(with_section("# Title\n", core, old), checkers, other)

    assert with_section(page, core, new) == f"# Title\n\n{new}\n{other}"
    assert "| transactions.graph | 1 | 1 |" in other
