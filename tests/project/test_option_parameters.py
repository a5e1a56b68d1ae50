"""Each option of a command fits the parameter that receives it. Mypy cannot see that."""

import inspect
from contextlib import suppress
from dataclasses import is_dataclass
from importlib import import_module
from pathlib import Path
from typing import Literal, get_args, get_origin, get_type_hints

import click
import pytest

import huffleraft.cli
import jepsen_lite.cli

ROOT = Path(__file__).parents[2]


def commands(command):
    yield command
    if isinstance(command, click.Group):
        for name in command.list_commands(None):
            yield from commands(command.get_command(None, name))


def declared_types(callback):
    """Return the type of each parameter. With `**values`, they are the fields of the result."""
    function = inspect.unwrap(callback)
    hints = get_type_hints(function)
    if is_dataclass(result := hints.pop("return")):
        hints = get_type_hints(result)
    return {name: without_literal(hint) for name, hint in hints.items() if hint != click.Context}


def without_literal(hint):
    return frozenset(get_args(hint)) if get_origin(hint) is Literal else hint


def converted_type(kind):
    if isinstance(kind, click.Choice):
        first = type(kind.choices[0])
        return frozenset(kind.choices) if first is str else first
    if isinstance(kind, click.Path):
        return kind.type or str
    if hasattr(kind, "func"):
        return get_type_hints(inspect.unwrap(kind.func))["return"]
    return {"text": str, "boolean": bool, "integer": int, "float": float}[kind.name.split()[0]]


def delivered_type(parameter):
    one = converted_type(parameter.type)
    if parameter.multiple or parameter.nargs == -1:
        return tuple[one, ...]
    is_always_set = parameter.required or parameter.to_info_dict()["default"] is not None
    return one if is_always_set else one | None


def mismatches(command):
    declared = declared_types(command.callback) if command.callback else {}
    delivered = {one.name: delivered_type(one) for one in command.params if one.expose_value}
    return [
        f"{command.name}: {name} is {declared.get(name)}, but gets {delivered.get(name)}"
        for name in declared | delivered
        if declared.get(name) != delivered.get(name)
    ]


@pytest.mark.parametrize("app", [huffleraft.cli.app, jepsen_lite.cli.app], ids=lambda app: app.name)
def test_every_option_has_a_parameter_of_its_name_and_type(app):
    every = list(commands(app))

    assert len(every) > 10
    assert [line for command in every for line in mismatches(command)] == []


@pytest.mark.long
def test_every_option_of_a_benchmark_has_a_parameter_of_its_name_and_type():
    every = []
    for file in ROOT.glob("benchmarks/*.py"):
        if b"@click.command" in file.read_bytes():
            with suppress(ModuleNotFoundError):  # A few need a library outside the `test` extra.
                values = vars(import_module(f"benchmarks.{file.stem}")).values()
                every += [one for one in values if isinstance(one, click.Command)]

    assert len(every) > 10
    assert [line for command in every for line in mismatches(command)] == []


@pytest.mark.parametrize(
    "name, settings",
    [
        ("--number", {"default": 1}),
        ("--count", {"default": "1"}),
        ("--count", {"type": int}),
        ("--count", {"type": int, "multiple": True}),
    ],
)
def test_an_option_that_does_not_fit_would_be_noticed(name, settings):
    def callback(count: int) -> None: ...

    option = click.Option([name], **settings)

    assert mismatches(click.Command("example", callback=callback, params=[option]))
