"""The tables of models and workloads are consistent, and spelling does not change a model."""

from dataclasses import replace
from pkgutil import resolve_name

import pytest

from jepsen_lite.checkers.registry import resolve_model
from jepsen_lite.model_table import CHECKERS
from jepsen_lite.shipped import MAELSTROM_WORKLOAD_CLASSES, WORKLOAD_CLASSES


@pytest.mark.parametrize("checker", CHECKERS, ids=lambda checker: checker.name)
def test_every_spelling_of_a_model_has_the_same_properties(checker):
    assert all(map(resolve_name, filter(None, (checker.function, checker.planter))))
    for name in (checker.name, *checker.aliases):
        lag = {"lag_explains": checker.lag_explains, "final_state": checker.final_state}
        assert replace(resolve_model(name, {}), **lag) == checker
        for option, variant in checker.variants.items():
            other = replace(resolve_model(variant, {}), function=checker.function)
            assert resolve_model(name, {option: True}) == other


@pytest.mark.parametrize(
    "name, options, may_lag",
    [
        ("jepsen-set-full", {}, True),
        ("jepsen-set-full", {"linearizable": True}, False),
        ("counter", {"final_only": False}, False),
        ("counter", {"final_only": True}, True),
        ("append", {}, False),
        ("append", {"consistency": "READ COMMITTED"}, True),
        ("wr", {"consistency": "serializable,strong-snapshot-isolation"}, False),
        ("not_imported:set", {"final_only": True}, False),
    ],
)
def test_options_decide_whether_a_model_may_lag(name, options, may_lag):
    assert resolve_model(name, options).may_lag is may_lag


@pytest.mark.parametrize("table", [WORKLOAD_CLASSES, MAELSTROM_WORKLOAD_CLASSES])
def test_each_workload_is_listed_under_its_own_name(table):
    assert [resolve_name(path).name for path in table.values()] == list(table)
