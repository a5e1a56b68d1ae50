"""A workload of the catalogue has the checks of huffleraft's nodes."""

import re
import shutil
from pathlib import Path

import pytest

from jepsen_lite import Verdict, run_target
from jepsen_lite.run_checks.checks import check_run

GENERAL = {"linearizable", "load", "faults", "alive", "recovery", "final", "sensitivity"}


@pytest.fixture
def stored(tmp_path):
    """A real run of `register` on three nodes, whose leader was killed."""
    shutil.unpack_archive(Path(__file__).with_name("register-0.7.0.zip"), tmp_path)
    return tmp_path


def names(results, verdict):
    return {check.name for check in results.checks if check.valid is verdict}


def test_a_stored_run_passes_the_general_checks_and_those_of_the_nodes(stored):
    results = check_run(stored)

    assert results.valid is Verdict.TRUE
    assert names(results, Verdict.TRUE) == GENERAL | {"leaders", "progress", "agreement", "members"}


@pytest.mark.parametrize(
    "check, file, old, new",
    [
        ("leaders", "ending.json", '"second_vote":false', '"second_vote":true'),
        ("alive", "nodes/n1/log", "^", "Traceback (most recent call last)"),
        ("progress", "ending.json", r'"after_ns":\d+', '"after_ns":null'),
        ("agreement", "statuses.jsonl", '"hash":"', '"hash":"0'),
        ("members", "ending.json", ',"n3"', ""),
    ],
)
def test_each_check_of_the_nodes_can_fail_the_run(stored, check, file, old, new):
    (stored / file).write_text(re.sub(old, new, (stored / file).read_text(), count=1))

    assert names(check_run(stored), Verdict.FALSE) == {check}


@pytest.mark.full
def test_a_forgotten_vote_is_caught_under_register(tmp_path):
    given = {"workload": "register", "faults": "none", "nodes": 3, "time_limit": 1}

    result = run_target("huffleraft", options={"plant": "forgotten-vote"}, runs=tmp_path, **given)

    assert names(result, Verdict.FALSE) == {"leaders"}, result
    assert "it voted again" in result.headline
    assert names(result, Verdict.TRUE) >= {"alive", "progress", "agreement", "members"}, result
