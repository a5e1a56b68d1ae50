"""Refusals narrow a pass, until a cluster without faults shows whether they are by design."""

from collections import Counter

import pytest

from jepsen_lite import Refused, Request, TargetError
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.report.summary import report_run
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.workload.catalogue import Register
from jepsen_lite.workload.catalogue.base import Repeat
from tests.jepsen_lite.run.recovery.service import WAIT, Service, outcome
from tests.jepsen_lite.run.recovery.test_reliability import fails, sometimes
from tests.jepsen_lite.run.virtual import run_virtually

long = pytest.mark.long

TWO_KILLS = "kill db for=1; recover 4; kill db for=1"
MODES = {
    "plain": {"thorough": False},
    "strict": {"thorough": False, "fail_on_gaps": True},
    "thorough": {},
}
EMPTY_POOL = sometimes(0.5, Refused, "the pool is empty")
UPSERT = "the connection is closed [SQL: INSERT INTO items VALUES (1) ON CONFLICT DO NOTHING]"


class TwoItems(Register):
    def generator(self, rolls, client):
        return Repeat(
            lambda: Request("write", rolls.choice(["ticket", "poster"]), str(rolls.random()))
        )


def selling_out(message=lambda _: "sold out", applies=lambda call: call.roll < 0.4):
    """Refuse some requests once a cluster has had 100, which is after its first fault."""
    counts = Counter()

    def behave(call):
        counts[call.cluster] += 1
        return counts[call.cluster] > 100 and applies(call) and Refused(message(call))

    return behave


@pytest.mark.parametrize(
    "mode, word, clusters",
    [
        pytest.param("plain", "in part", 1, marks=long),
        ("strict", "true", 2),
        pytest.param("thorough", "true", 2, marks=long),
    ],
)
def test_a_shop_that_sells_out_gets_all_its_faults_and_passes(tmp_path, mode, word, clusters):
    run = outcome(tmp_path, shop := selling_out(), shop, schedule=TWO_KILLS, **MODES[mode])
    assert (run.word, run.target.clusters) == (word, clusters), run.results.headline
    assert len(run.target.progress.journal.closed) == 2
    assert check_run(tmp_path).gaps == run.results.gaps


@long
def test_the_control_gets_as_many_requests_and_no_fault(tmp_path):
    outcome(tmp_path, EMPTY_POOL)
    run, control = (
        sum("final" not in line for line in (one / "history.jsonl").read_text().splitlines())
        for one in (tmp_path, tmp_path / "control")
    )
    assert run <= control < 1.5 * run
    assert not (tmp_path / "control" / "faults.jsonl").read_text()


@long
@pytest.mark.parametrize(
    "message",
    [lambda call: f"{call.key} is gone", lambda call: chr(0x4E00 + int(call.roll * 5e4))],
    ids=["a key", "a name"],
)
def test_a_message_may_differ_for_each_request(tmp_path, message):
    assert outcome(tmp_path, shop := selling_out(message), shop, schedule=TWO_KILLS).word == "true"


@long
def test_the_wait_for_refusals_is_not_taken_from_the_faults(tmp_path):
    def faults(folder, behavior):
        run_virtually(
            target := Service(behavior, behavior),
            tmp_path / folder,
            faults="kill-one",
            time_limit=15,
        )
        return len(target.progress.journal.closed)

    assert faults("shop", selling_out()) >= faults("plain", None) - 3  # one turn


@long
def test_selling_out_during_a_fault_is_not_taken_for_a_missing_failover(tmp_path):
    is_sold_out = False

    def shop(call):
        nonlocal is_sold_out
        is_sold_out |= "n2" not in target.cluster.running()
        return is_sold_out and call.roll < 0.4 and Refused("sold out")

    target = Service(shop, shop)
    results = run_virtually(target, tmp_path, faults="kill-one", time_limit=15)
    codes = {gap.code for gap in results.gaps}
    assert GapCode.TAKEOVER_UNCLEAR in codes
    assert GapCode.NO_TAKEOVER not in codes


@pytest.mark.parametrize(
    "mode, word",
    [
        pytest.param("plain", "in part", marks=long),
        pytest.param("strict", "unknown", marks=long),
        ("thorough", "false"),
    ],
)
@pytest.mark.parametrize(
    "after, before",
    [
        pytest.param(EMPTY_POOL, None, id="a broken pool"),
        pytest.param(sometimes(0.5, OSError, UPSERT), None, id="quoted words", marks=long),
        pytest.param(sometimes(0.5, Refused, UPSERT), None, id="a refused upsert", marks=long),
        pytest.param(sometimes(0.6, Refused), sometimes(0.1, Refused), id="more", marks=long),
    ],
)
def test_refusals_that_only_a_fault_causes_count_as_failures(tmp_path, after, before, mode, word):
    run = outcome(tmp_path, after, before, **MODES[mode])
    is_error = "OSError" in run.results.headline  # It outlasts both waits, so it never passes.
    assert run.word == ("unknown" if is_error and mode == "plain" else word), run.results.headline
    assert ("got as many requests and no fault" in report_run(tmp_path)) == (mode != "plain")


@pytest.mark.full
@long
@pytest.mark.parametrize("since", [0, 3 * WAIT], ids=["at once", "later"])
def test_a_sold_out_item_does_not_hide_a_broken_pool(tmp_path, since):
    shop = selling_out()

    def after(call):
        if call.age > since and 0.15 < call.roll < 0.45:  # The total share hardly changes.
            return Refused("the pool is empty")
        return shop(call)

    assert outcome(tmp_path, after, shop, schedule="kill db; recover 6; recover 25").word == "false"


@long
def test_refusals_do_not_hide_errors(tmp_path):
    def after(call):
        return call.roll < 0.4 and OSError("HTTP 500")

    assert outcome(tmp_path, after, sometimes(0.4, Refused, "HTTP 429")).word == "false"


@long
@pytest.mark.parametrize("waits, word", [(0.9, "true"), (1.5, "unknown")])
def test_refusals_that_end_are_judged_by_the_same_clock(tmp_path, waits, word):
    after = fails(lambda call: call.age < waits * WAIT and call.number % 2, Refused)
    assert outcome(tmp_path, after).word == word


@long
@pytest.mark.parametrize("nodes", [{"n2"}, {"n2", "n3"}])
def test_a_node_that_refuses_every_write_is_broken(tmp_path, nodes):
    run = outcome(
        tmp_path,
        fails(lambda call: call.node in nodes and call.f == "write", Refused),
        schedule=TWO_KILLS,
    )
    assert (run.word, len(run.target.progress.journal.closed)) == ("false", 1)


@pytest.mark.full
@long
@pytest.mark.parametrize("key", ["cold/1", None])
@pytest.mark.parametrize("is_by_design, word", [(True, "unknown"), (False, "false")])
def test_refused_final_reads_accuse_only_if_the_control_serves_them(
    tmp_path, key, is_by_design, word
):
    quota = selling_out(applies=lambda call: call.f == "read" and key in {None, call.key})
    run = outcome(tmp_path, quota, quota if is_by_design else None, schedule="kill db; recover 6")
    assert run.word == word, run.results.headline


@long
@pytest.mark.parametrize("error", [TargetError("the port is taken"), OSError("overloaded")])
def test_a_control_that_does_not_work_leaves_the_gap(tmp_path, error):
    run = outcome(tmp_path, EMPTY_POOL, lambda call: call.cluster == 2 and call.age > 5 and error)
    assert run.word == "in part", run.results.headline


@long
def test_a_key_that_only_a_fault_makes_refuse_is_also_tried_on_a_new_cluster(tmp_path):
    after = fails(lambda call: (call.f, call.key) == ("write", "ticket"), Refused)
    run = outcome(tmp_path, after, schedule="kill db; recover 6", workload=TwoItems)
    assert (run.word, run.target.clusters) == ("false", 4), run.results.headline


@long
def test_a_shop_that_has_nothing_left_is_not_accused(tmp_path):
    shop = selling_out(applies=lambda call: call.f == "write")
    assert outcome(tmp_path, shop, shop, schedule=TWO_KILLS).word == "unknown"
    assert "may use up a quota" in report_run(tmp_path)


@long
def test_a_run_that_is_stopped_during_its_control_does_not_pass(tmp_path):
    target = Service(EMPTY_POOL, lambda call: call.cluster == 2 and target.progress.stop.set())
    assert run_virtually(target, tmp_path, "kill db", thorough=True).valid.value == "unknown"
