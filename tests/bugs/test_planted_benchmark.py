"""The table of planted bugs counts only a false verdict as a catch."""

import pytest

from benchmarks.planted_bugs import is_expected, row
from jepsen_lite.campaign.results import FinishedRun

pytestmark = pytest.mark.long

RUNS = [
    FinishedRun(seed=1, command="", **fields)
    for fields in (
        {},
        {"failed": {"once": "a key is missing"}},
        {"unknown": {"load": "too few operations"}},
        {"failed": {"harness": "it crashed"}},
    )
]


def test_a_crash_or_an_unknown_verdict_is_neither_a_catch_nor_a_pass():
    assert row("lost-write", RUNS) == "| `lost-write` | 1 of 4 | 1 | `once` |"


def test_correct_nodes_must_pass_and_every_run_needs_a_verdict():
    assert [is_expected("none", run) for run in RUNS] == [True, False, False, False]
    assert [is_expected("lost-write", run) for run in RUNS] == [True, True, True, False]
