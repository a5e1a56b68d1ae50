"""The tables of `spec/README.md` agree with the modules, the core and the scripts."""

import importlib
import inspect
import pkgutil
import re
from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.playground.rules import GROUPS
from huffleraft.spec.actions import choosable
from huffleraft.spec.specification import Specification

ROOT = Path(__file__).parents[3]
SPECIFICATION = Specification(ROOT / "spec")
MODULES = SPECIFICATION.modules()

README = (SPECIFICATION.folder / "README.md").read_text(encoding="utf-8")
TABLE = README.split("## Where each action is implemented")[1].split("\n## ")[0]
ROWS = [
    [re.findall(r"`([^`]+)`", cell) or cell.split() for cell in line.strip("|").split("|")]
    for line in TABLE.splitlines()
    if line.startswith("| `")
]


@pytest.mark.parametrize("row", ROWS, ids=[row[0][0] for row in ROWS])
def test_each_row_names_what_exists(row: list[list[str]]) -> None:
    names, functions, rules, scripts = row
    known = {rule.id for group in GROUPS for rule in group.rules}

    for name in names:
        assert any(
            re.search(rf"^{name}\b[^\n]*==", text, re.MULTILINE) for text in MODULES.values()
        )
    for function in functions:
        module, _, attribute = function.partition(".")
        assert callable(getattr(importlib.import_module(f"huffleraft.core.{module}"), attribute))
    for rule in rules:
        assert rule in known or rule.startswith("§")
    for script in scripts:
        assert (ROOT / "tests" / "huffleraft" / "core" / "scripts" / f"{script}.txt").exists()


def test_each_action_of_the_base_module_has_a_row() -> None:
    """Losing a message is the network's, and nothing that the code does."""
    missing = choosable(MODULES, ["Next"]) - {name for row in ROWS for name in row[0]}
    assert missing <= {"Lose"}


def test_what_the_core_says_of_the_specification_is_in_the_table() -> None:
    """A docstring's ``Spec:`` names the action that the function is, where it is specified."""
    told = {name: row[1] for row in ROWS for name in row[0]}
    cited: dict[str, set[str]] = {}
    for module in pkgutil.iter_modules(core.__path__):
        for name, one in inspect.getmembers(
            importlib.import_module(f"huffleraft.core.{module.name}")
        ):
            said = re.search(r"Spec:((?:\s+``\w+``,?)+)", inspect.getdoc(one) or "")
            if (
                said
                and inspect.isfunction(one)
                and name[0] != "_"
                and one.__module__.endswith(f".{module.name}")
            ):
                for action in re.findall(r"\w+", said[1]):
                    cited.setdefault(action, set()).add(f"{module.name}.{name}")

    assert len(cited) > 20
    for action, functions in cited.items():
        assert action not in told or functions & set(told[action]), f"{action}: {functions}"


def test_the_table_of_models_has_the_recorded_counts() -> None:
    rows = re.findall(r"^\| `(\w+)` \| (new|staged) \| \d \| ([\d,]+) \|", README, re.MULTILINE)
    counts = SPECIFICATION.counts()

    assert sorted(rows) == [
        (name, "new" if model.beginning == "Init" else "staged", f"{counts[name].distinct:,}")
        for name, model in SPECIFICATION.models().items()
    ]
