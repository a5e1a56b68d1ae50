"""A run measures how much planted damage it notices, and is unknown if it notices almost none."""

import json
from dataclasses import replace
from itertools import islice
from pkgutil import resolve_name

import pytest

from jepsen_lite.checkers import Illegal, check_history
from jepsen_lite.checkers.registry import resolve_model
from jepsen_lite.checkers.sensitivity.score import (
    damaged,
    in_order,
    measure_sensitivity,
    sites,
)
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.plan import write_settings
from jepsen_lite.report.summary import report_run
from jepsen_lite.run_checks.checks import check_run
from tests.jepsen_lite.history.lines import info, invoke, ok
from tests.jepsen_lite.run_checks.test_evidence import check
from tests.jepsen_lite.workload.catalogue.servers import METHODS, Correct
from tests.jepsen_lite.workload.catalogue.test_broken_servers import KINDS
from tests.jepsen_lite.workload.catalogue.virtual_runs import LOSSY, RELIABLE, history_of_run


def correct_history(name, network, seed=0, outages=0):
    methods = METHODS - {"dequeue"} if name.endswith("two-steps") else METHODS
    return history_of_run(KINDS[name], Correct(), network, seed, methods, outages)


def test_every_workload_has_damage_to_plant():
    assert all(resolve_model(kind.model, kind.options).planter for kind in KINDS.values())


@pytest.mark.long
@pytest.mark.parametrize("name", KINDS)
def test_half_a_second_of_a_correct_server_is_enough_unless_the_checker_is_blind(name, monkeypatch):
    arguments = correct_history(name, RELIABLE), KINDS[name].model, KINDS[name].options

    score = measure_sensitivity(*arguments)

    assert score.share > 0.3
    assert score == measure_sensitivity(*arguments)
    for verdict in (Verdict.TRUE, Verdict.FALSE):
        monkeypatch.setattr(
            "jepsen_lite.checkers.sensitivity.score.bind",
            lambda *_, verdict=verdict: lambda _: Check("blind", verdict, ""),
        )
        assert measure_sensitivity(*arguments).as_check().valid is Verdict.UNKNOWN


@pytest.mark.long
@pytest.mark.parametrize("name", KINDS)
def test_damage_that_an_excerpt_shows_is_also_noticed_in_the_whole_history(name):
    kind = KINDS[name]
    planter = resolve_name(resolve_model(kind.model, kind.options).planter)
    network = RELIABLE if name == "at-least-once" else LOSSY  # Timeouts would make it unknown.
    history = correct_history(name, network, outages=2)

    def is_noticed(operations):
        copy, options = replace(history, operations=operations), {**kind.options, **planter.options}
        return check_history(copy, kind.model, **options).valid.gravity >= planter.alarm.gravity

    results = []
    for site in islice(sites(history.operations, planter), 10):
        excerpt = in_order(site.excerpt)
        assert not is_noticed(excerpt)
        results += [
            (is_noticed(damaged(excerpt, one)), is_noticed(damaged(history.operations, one)))
            for one in site.damage.values()
        ]
    assert (True, False) not in results
    assert results.count((True, True)) > results.count((False, True))


def run_of(folder, model, operations):
    """Check a run of *operations*, each given as (outcome, f, argument, result, fields)."""
    check(folder)
    lines = []
    for process, (end, f, value, result, fields) in enumerate(operations):
        lines += [invoke(process, f, value, **fields), end(process, f, result, **fields)]
    (folder / "history.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    write_settings(folder, {"model": model, "target": "toy"})
    return check_run(folder)


FINAL = {"final": True, "node": "n1"}
WRITES = [(ok, "write", n, n, {"key": n}) for n in range(60)]
READS = [(ok, "read", None, n, {"key": n}) for n in range(60)]
ADDS = [(ok, "add", 1, 1, {})] * 60


@pytest.mark.parametrize(
    "model, operations",
    [
        ("kv", WRITES),
        ("kv", WRITES + READS[:2]),
        ("kv", [(ok, "read", None, None, {"key": 0})] * 60),
        ("kv", [(ok, "write", 0, 0, {"key": 0}), READS[0]] * 60),
        ("counter", [(info, "add", 1, 1, {})] * 50 + ADDS + [(ok, "read", None, 85, FINAL)]),
    ],
    ids=["no reads", "two reads", "no writes", "one value", "many timeouts"],
)
def test_a_run_that_could_hardly_have_failed_is_unknown(tmp_path, model, operations):
    results = run_of(tmp_path, model, operations)

    doubter = "linearizable" if len({one[1] for one in operations}) == 1 else "sensitivity"
    assert [one.name for one in results.checks if one.valid is not Verdict.TRUE] == [doubter]
    assert results.valid is Verdict.UNKNOWN


def test_the_share_is_in_the_summary_the_results_and_the_page(tmp_path):
    results = run_of(tmp_path, "kv", WRITES + READS)

    assert results.valid is Verdict.TRUE
    assert results.to_json()["checks"]["sensitivity"]["share"] == 1
    assert "100% of the damage" in report_run(tmp_path, verbose=True)
    assert "100% of the damage" in (tmp_path / "report.html").read_text("utf-8")


def test_a_kind_of_damage_that_is_never_noticed_is_listed_as_not_tested(tmp_path):
    operations = [(info, "add", 1, 1, {})] * 4 + ADDS + [(ok, "read", None, 62, FINAL)]

    results = run_of(tmp_path, "counter", operations)

    assert results.valid is Verdict.TRUE
    assert "lost writes and repeated writes: the check noticed none" in results.untested[-1]


def counter(state, call):
    if call.f == "add":
        return (state or 0) + call.value
    if call.ok and call.result != state:
        raise Illegal
    return state


def test_a_model_of_the_user_passes_with_a_statement_and_no_score(tmp_path):
    results = run_of(tmp_path, f"{__name__}:counter", [*ADDS, (ok, "read", None, 60, FINAL)])

    assert results.headline == "All 6 checks passed."
    assert "did not measure" in results.untested[-1]
