"""The help of both commands has whole summaries, grouped options and examples."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

import huffleraft.cli
import jepsen_lite.cli
from jepsen_lite.cli import run_options
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.run.launch import new_run
from jepsen_lite.shipped import SHIPPED, WORKLOAD_CLASSES
from jepsen_lite.targets.huffleraft.target import Huffleraft

APPS = {"huffleraft": huffleraft.cli.app, "jepsen-lite": jepsen_lite.cli.app}


def help_of(command):
    program, *words = command.split()
    result = CliRunner().invoke(APPS[program], [*words, "--help"], terminal_width=78)
    assert result.exit_code == 0, result.output
    return result.output


def validate(example):
    """Parse *example* without running it, and plan its run if that needs no other system."""
    name, *words = shlex.split(example, comments=True)
    command = APPS[name]
    while hasattr(command, "commands"):
        name, *words = words
        command = command.get_command(None, name)
    context = command.make_context(name, words)
    if name == "run":
        target, simulated = context.params["target"], context.params["simulated"]
        assert target in SHIPPED
        options, arguments = run_options.target_options(context), run_options.arguments(context)
        stand_in = target if target == "maelstrom" else "huffleraft"
        new_run(stand_in, options=options, simulated=simulated, **arguments)


@pytest.mark.parametrize("command", [*APPS, "jepsen-lite run"])
def test_the_main_commands_have_examples_that_fit_on_a_line(command):
    examples = help_of(command).partition("Examples:\n")[2].partition("\n\n")[0].splitlines()

    assert len(examples) >= 3
    for example in examples:
        assert len(example) <= 80


@pytest.mark.parametrize("words", ["--nope", "--faults nope", "--workload nope", "--plant nope"])
def test_an_invalid_example_would_be_noticed(words):
    with pytest.raises(Exception, match="nope"):
        validate(f"jepsen-lite run {words}")


@pytest.mark.parametrize("program", APPS)
def test_no_summary_is_cut_off(program):
    def check(command):
        listed = help_of(command).partition("Commands:\n")[2].partition("\n\n")[0]
        assert "..." not in listed
        return re.findall(r"(?m)^  (\S+)", listed)

    assert len([check(f"{program} {name}") for name in check(program)]) >= 8


def paths(command, *path):
    yield path
    for name in command.list_commands(None) if hasattr(command, "commands") else ():
        yield from paths(command.get_command(None, name), *path, name)


@pytest.mark.long
def test_every_command_prints_its_help_for_a_short_option():
    """click caches the help option, and other tests create it without -h."""
    code = f"from {__name__} import check_short_option; check_short_option()"
    subprocess.run([sys.executable, "-c", code], cwd=Path(__file__).parents[2], check=True)


def check_short_option():
    for app in APPS.values():
        for path in paths(app):
            result = CliRunner().invoke(app, [*path, "-h"])
            assert (result.exit_code, "-h, --help" in result.output) == (0, True), path


def test_the_help_of_shrink_has_its_own_exit_codes():
    codes = dict(re.findall(r"(?m)^ +(\d+)  (.*)", help_of("jepsen-lite shrink")))

    assert "0" not in codes
    assert "a test was saved" in codes["1"]


@pytest.mark.parametrize("command", ["run", "test", "campaign"])
def test_every_option_of_a_run_is_in_a_group(command):
    others = help_of(f"jepsen-lite {command}").partition("Other options:")[2].partition("\n\n")[0]

    assert re.findall(r"--\S+", others) == ["--help"]


def test_the_default_workload_is_named():
    assert f"default is {Huffleraft.workload}," in " ".join(help_of("jepsen-lite run").split())


def test_the_main_options_of_a_run_are_in_the_first_30_lines():
    first = " ".join(help_of("jepsen-lite run").splitlines()[:30]).split()

    assert {"--target", "--workload", "--faults", "--time-limit", "--thorough"} <= set(first)


def test_a_search_of_the_help_finds_every_fault_and_workload():
    words = set(re.findall(r"[\w-]+", help_of("jepsen-lite run")))

    assert {*BUILT_IN.names(), *WORKLOAD_CLASSES} <= words
