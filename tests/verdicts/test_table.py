"""Each cell of the table has its outcome, and the table is complete."""

import inspect
from importlib import import_module

import pytest

from jepsen_lite.model_table import CHECKERS
from tests.project.public_api.signatures import exported_names
from tests.project.test_help import APPS
from tests.verdicts.rows import Inputs
from tests.verdicts.table import FUNCTIONS_WITHOUT_A_VERDICT, TABLE, WITHOUT_A_VERDICT

MARKS = {"long": pytest.mark.long, "full": pytest.mark.full}


def cells(*, needs_java):
    """Return the parameters of the cells, each in its tier."""
    found = (
        (name, column, row.cell(column))
        for name, row in TABLE.items()
        for column in Inputs._fields
        if getattr(row.inputs, column)
    )
    return [
        pytest.param(
            TABLE[name],
            cell,
            id=f"{name}-{column}",
            marks=MARKS.get(cell.tier, ()),
        )
        for name, column, cell in found
        if cell.needs_java is needs_java
    ]


@pytest.mark.parametrize("row, cell", cells(needs_java=False))
def test_a_cell(row, cell):
    outcome = row.evaluate(cell)
    assert outcome is cell.expected


def commands(name, command):
    if not hasattr(command, "list_commands"):
        yield name
        return
    for word in command.list_commands(None):
        yield from commands(f"{name} {word}", command.get_command(None, word))


def is_function(name):
    module, _, attribute = name.rpartition(".")
    return inspect.isroutine(getattr(import_module(module), attribute))


def test_every_model_command_and_public_function_has_a_row_or_gives_no_verdict():
    existing = [
        *(f"model {checker.name}" for checker in CHECKERS),
        *(name for program, app in APPS.items() for name in commands(program, app)),
        *(name for name in exported_names() if is_function(name)),
    ]
    listed = [
        f"{group}{separator}{name}"
        for separator, groups in ((" ", WITHOUT_A_VERDICT), (".", FUNCTIONS_WITHOUT_A_VERDICT))
        for group, names in groups.items()
        for name in names.split()
    ]
    assert sorted([*TABLE, *listed]) == sorted(existing), "update tests/verdicts/table.py"
