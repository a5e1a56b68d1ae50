"""Summaries, the help and errors use the names that `--faults` accepts."""

import re
from types import SimpleNamespace

import pytest

from jepsen_lite.cli.help_text import ONLY_MIXED
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.report.wording import describe_faults, name_fault
from jepsen_lite.run.launch import new_run
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.jepsen_lite.nemeses.model_system import Behavior, run_model


@pytest.mark.parametrize(
    "name, step",
    [
        ("crash", "late-return"),
        ("churn", "restart"),
        ("kill-all", "kill-leader"),
        ("kill-all-late-return", "late-return"),
    ],
)
def test_every_step_is_counted_under_the_name_of_its_fault(tmp_path, name, step):
    faults = run_model(tmp_path, name, Behavior()).faults

    summary = describe_faults(SimpleNamespace(faults=faults))

    assert re.fullmatch(rf"(\d+) of \d+ faults reached the system: {name} \(\1\)\.", summary)
    stored = next(one for one in faults if one.kind == step)
    assert name_fault(stored).startswith(f"{name} ({step}) of n")


@pytest.mark.parametrize("table", [BUILT_IN, MIXED], ids=["any target", "mixed"])
def test_the_error_for_an_unknown_fault_lists_each_name_once(table):
    with pytest.raises(ValueError, match=r"faults\.md") as error:
        table.kinds(["flood"])

    lists = re.findall(r"(?:Groups|Single faults): (.*?)\.", str(error.value))
    assert sorted(", ".join(lists).split(", ")) == sorted(table.names())


def test_the_help_has_every_name_that_only_mixed_accepts():
    assert set(ONLY_MIXED) == MIXED.names().keys() - BUILT_IN.names().keys()


@pytest.mark.parametrize("faults, words", [(None, "default faults"), ("all", "faults all")])
def test_only_a_run_that_selects_all_is_announced_as_such(faults, words):
    assert f", {words}, " in new_run("huffleraft", simulated=True, faults=faults).heading


def test_the_error_for_an_unknown_bug_describes_each_one():
    with pytest.raises(ValueError, match="is not a planted bug") as error:
        new_run("huffleraft", options={"plant": "nope"})

    for bug in PLANTED_BUGS.values():
        assert f"  {bug.name}: {bug.wrong}" in str(error.value).splitlines()
