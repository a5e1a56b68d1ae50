"""The short reigns reach every situation that they list, and find the damage of unsafe changes."""

import re

import pytest

from huffleraft.scripts.cluster import ONE_AT_A_TIME
from huffleraft.scripts.options import ClusterOptions
from tests.bugs.known_bugs.catalogue import select
from tests.bugs.known_bugs.checks import Damage, Reigns
from tests.support.planted import first_in_ci
from tests.verification.properties.reigns import search as reigns
from tests.verification.properties.reigns.moves import judged_by_damage
from tests.verification.properties.reigns.script import AnnotatedCluster
from tests.verification.properties.reigns.situations import SITUATIONS
from tests.verification.search.testing import ROOT, search

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

MOST_COMMANDS = 100
"""A schedule has about 500 commands before it is shrunk."""


def replay(script, *options):
    return search(script, *options, program="properties.reigns").stdout


def test_every_situation_is_reached_and_the_core_never_raises():
    counts = reigns.search(1, 500)

    assert [situation for situation in SITUATIONS if not counts[situation]] == []


def test_a_message_keeps_its_position_if_its_words_would_select_another():
    cluster = judged_by_damage(ClusterOptions(2, 0, ONE_AT_A_TIME), AnnotatedCluster)
    for _ in range(2):
        cluster.campaign("n1")
    for packet in reversed(list(cluster.network)):
        cluster.lose(packet)

    assert cluster.script("Two equal requests.").splitlines()[-3:] == [
        "# prevote? t1 last 1:1",
        "drop n1 -> n2 2",
        "drop n1 -> n2 prevote? t1 last 1:1",
    ]


@pytest.mark.parametrize(
    "bug,check",
    first_in_ci(
        sorted(select(Reigns), key=lambda case: case[0].name != "one-server-at-a-time"),
        name=lambda bug, _: bug.name,
    ),
)
def test_an_unsafe_change_is_shrunk_to_a_script_that_ends_in_damage(bug, check, tmp_path):
    options = [f"--bug={bug.name}", f"--seed={check.seed}", "--seconds=900", "--jobs=1"]

    ran = search("reigns", *options, cwd=tmp_path)

    assert ran.returncode == 1, ran.stdout + ran.stderr
    (damage,) = re.findall("^reigns: (?!NotJudged)(.*); to repeat: ", ran.stdout, re.MULTILINE)
    (script,) = tmp_path.glob("runs/counterexamples/*.txt")
    lines = len(script.read_text("utf-8").splitlines())
    assert replay(script, f"--bug={bug.name}").startswith(f"line {lines}: {damage} does not hold")
    assert lines <= MOST_COMMANDS


@pytest.mark.parametrize("bug,check", first_in_ci(select(Damage), name=lambda bug, _: bug.name))
def test_a_stored_script_ends_in_damage_only_with_its_change(bug, check):
    script = ROOT / f"tests/bugs/known_bugs/damage/{bug.name}.txt"
    if check.golden:
        script = ROOT / f"tests/huffleraft/core/scripts/{check.golden}.txt"

    assert f": {check.name} does not hold" in replay(script, f"--bug={bug.name}")
    assert replay(script) == "no damage\n"
