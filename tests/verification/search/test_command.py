"""Each search catches a planted bug, and wrong usage is refused."""

import re
import shlex

import pytest

from tests.verification.search.command import parse
from tests.verification.search.table import SEARCHES
from tests.verification.search.testing import ROOT, search

CAUGHT = {
    "power-loss": "N30",
    "conformance": "H04",
    "traces": "E01",
    "chaos": "stale-reads",
}
"""A bug for each search, except those that their own tests already run through the command."""


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.full
@pytest.mark.parametrize("name,bug", CAUGHT.items())
def test_a_planted_bug_fails_the_search(name, bug, tmp_path):
    ran = search(name, f"--bug={bug}", "--seed=1", "--count=20", cwd=tmp_path)

    assert ran.returncode == 1, ran.stdout + ran.stderr
    (checks,) = re.findall(f"^{name}: (.*); to repeat: ", ran.stdout, re.MULTILINE)
    assert checks not in ("crashed", "hung"), ran.stdout + ran.stderr


def test_the_printed_command_has_the_options_of_its_own_search():
    plan = parse(["core", "clients", "--bug=E01", "--judge=history", "--logs=a b", "--duration=3"])
    core, clients = (parse(shlex.split(plan.command(one, 7))[3:]) for one in plan.searches)

    assert (core.seed, core.count, core.options) == (7, 1, {"bug": "E01", "judge": "history"})
    assert clients.options | {"judge": "history"} == plan.options


def test_the_default_is_every_search_from_a_fresh_seed():
    assert parse([]).searches == list(SEARCHES.values())
    assert parse([]).seed != parse([]).seed


@pytest.mark.parametrize(
    "arguments,why",
    [
        ("cores", "there is no search 'cores'"),
        ("--bug=E00", "there is no bug 'E00'"),
        ("chaos --bug=E01", "chaos cannot plant E01"),
        ("nodes --judge=history", "an option of the search core"),
        ("--images=5", "only power-loss"),
        ("--count=0", "at least 1"),
        ("--seed=-1", "at least 0"),
        ("--seconds=nan", "not a duration"),
        ("--for=0s", "more than zero"),
    ],
)
def test_wrong_usage_exits_with_2(arguments, why, capsys):
    with pytest.raises(SystemExit, match="2"):
        parse(arguments.split())
    assert why in capsys.readouterr().err


@pytest.mark.full
@pytest.mark.parametrize(
    "arguments,code",
    [
        ("core --cpu 1 --runs 1 --bug E01", 1),
        ("core --runs 1 --bug O4", 0),
        ("core --steps --judge monitor", 0),
        ("power-loss --images 1", 0),
    ],
)
def test_a_search_accepts_its_options_and_exits_with_its_verdict(arguments, code):
    ran = search("--seed=1", *arguments.split())

    assert ran.returncode == code, ran.stdout + ran.stderr
    assert "CPU seconds" in ran.stdout


def test_the_guide_lists_every_search():
    guide = (ROOT / "tests/verification/search/README.md").read_text("utf-8")

    assert [name for name in SEARCHES if f"`{name}`" not in guide] == []
