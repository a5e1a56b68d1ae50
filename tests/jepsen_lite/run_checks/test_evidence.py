"""A run whose history has no violation passes only if it tested enough."""

import json

import msgspec
import pytest

from jepsen_lite import Verdict
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.outage import Outage
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import write_settings
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import FAULTS, HISTORY, RunEnd, write_ending
from tests.jepsen_lite.history.lines import fail, info, invoke, ok


def check(
    folder, *, adds=60, errors=(), bit=True, lost=0, end_ns=1, final=True, action=None, **ending
):
    """Check a run with *adds* acknowledged adds, followed by the completions in *errors*."""
    lines = []
    for element in range(adds):
        lines += [invoke(0, "add", element), ok(0, "add", element)]
    for process, (kind, f, fields) in enumerate(errors, 1000):
        value = process if f == "add" else None
        invoked = invoke(process, f, value, time=fields.get("time", 0))
        lines += [invoked, kind(process, f, value, **fields)]
    for node in ("n1", "n2") if final else ():
        fields = {"final": True, "node": node}
        lines += [invoke(0, "read", **fields), ok(0, "read", list(range(lost, adds)), **fields)]
    (folder / HISTORY).write_text("".join(json.dumps(line) + "\n" for line in lines))
    fault = FaultRecord(
        1, "kill", "process", ("n1",), ("n1",), (), 0, "", end_ns, did_bite=bit, fault=action
    )
    (folder / FAULTS).write_bytes(msgspec.json.encode(fault))
    write_settings(folder, {"model": "set"})
    usual = {"healed_ns": 2, "settled_ns": 1, "faults_begin_ns": 0, "wants_faults": True}
    ending = {"nodes": ("n1",), **usual, **ending}
    write_ending(folder, RunEnd(seed=1, faults_seconds=1, responses_min=50, **ending))
    return check_run(folder)


def evidence_of(results):
    """Return the five evidence checks by name."""
    return {name: results.check(name) for name in ("load", "faults", "alive", "recovery", "final")}


def test_a_run_with_evidence_passes_and_says_what_the_evidence_is(tmp_path):
    results = check(tmp_path, adds=50, settled_ns=300_000_000)

    assert results.valid is Verdict.TRUE
    assert {name: one.message for name, one in evidence_of(results).items()} == {
        "load": "the system handled 50 of 50 requests during the faults",
        "faults": "1 of 1 faults reached the system: 1 kill",
        "alive": "no node exited unexpectedly",
        "recovery": "the cluster was ready 0.3 s after the last fault",
        "final": "the final reads succeeded at n1, n2",
    }


@pytest.mark.parametrize(
    "changes, name, message",
    [
        ({"wants_faults": False}, "faults", "the run was asked to inject no faults"),
        ({"wants_faults": False}, "load", "the system handled 60 of 60 requests after the warm-up"),
        ({"immune": "no traffic"}, "faults", "no fault could have an effect: no traffic"),
        ({"final": False}, "final", "the workload has no final reads"),
        (
            {"final": False, "errors": [(ok, "read", {"node": "n1"})]},
            "final",
            "the workload has no final reads",
        ),
    ],
)
def test_a_check_that_needs_no_evidence_says_so(tmp_path, changes, name, message):
    passed = check(tmp_path, bit=False, **changes).check(name)

    assert (passed.valid, passed.message) == (Verdict.TRUE, message)


@pytest.mark.parametrize("adds", [10, 60])
def test_the_load_check_reports_its_counts(tmp_path, adds):
    details = check(tmp_path, adds=adds, errors=[(info, "add", {})]).check("load").details

    assert details == {"handled": adds, "sent": adds + 1, "figures": {}}


DENIED = (info, "add", {"error": "PermissionError: wrong password"})
LATER_READ = (ok, "read", {"time": 2})
LATER_REFUSAL = (fail, "add", {"time": 2, "code": "refused", "error": "read-only"})


@pytest.mark.long
@pytest.mark.parametrize("writers, minimum", [(0, 240), (1, 80), (2, 160), (3, 240)])
def test_requests_to_standbys_do_not_count_against_the_system(tmp_path, writers, minimum):
    results = check(tmp_path, errors=[DENIED] * 2340, nodes=("n1", "n2", "n3"), writers=writers)

    assert f"(minimum {minimum})" in results.check("load").message


def test_a_kind_of_operation_may_fail_for_a_while_after_a_fault(tmp_path):
    errors = [*[LATER_READ, LATER_REFUSAL] * 50, (ok, "add", {"time": 2})]

    assert check(tmp_path, errors=errors).check("load").valid is Verdict.TRUE


@pytest.mark.parametrize(
    "changes, reason",
    [
        ({"adds": 46}, "handled 46 of 46 requests during the faults (minimum 50)"),
        ({"faults_begin_ns": 1}, "handled 0 of 0 requests"),
        (
            {"adds": 46, "errors": [DENIED] * 194},
            '194 ended with errors like "PermissionError: wrong password"',
        ),
        ({"errors": [DENIED] * 640}, "handled 60 of 700 requests during the faults (minimum 70)"),
        (
            {"adds": 5, "errors": [(fail, "add", {"code": "refused", "error": "Refused"})] * 60},
            "handled 5 of 65",
        ),
        (
            {"errors": [(info, "read", {"error": "OSError: no table"})] * 5},
            'no read ever succeeded; 5 ended with errors like "OSError: no table"',
        ),
        (
            {"errors": [LATER_READ, LATER_REFUSAL] * 50},
            'handled no add after the first fault; 50 ended with errors like "read-only"',
        ),
        (
            {"end_ns": 2, "errors": [(fail, "add", {"time": 2, "error": "full"})] * 5},
            'middle of the first fault; 5 ended with errors like "full", for example add(1000)',
        ),
        ({"stuck": "the lock was not granted"}, "the lock was not granted"),
        ({"unbitten": ("isolate",)}, "these faults never had an effect: isolate"),
        ({"gaps": (Gap(GapCode.NO_PEER_TRAFFIC, "halves"),)}, "no node sent anything"),
        ({"bit": False}, "no fault had an effect"),
        ({"settled_ns": None, "unready": "n2 is down"}, "faults were healed: n2 is down"),
        ({"unread_nodes": {"n2": "no response"}}, "the final reads failed at n2 (no response)"),
        ({"unexpected_ends": ("n1 exited with code 3",)}, "n1 exited with code 3"),
        ({"cut_short": "the run was stopped"}, "the run was stopped"),
        ({"healed_ns": None}, "stopped before the run finished"),
        ({"gaps": (Gap(GapCode.BYPASSED, "", "n1 dialed n2 directly"),)}, "n1 dialed n2 directly"),
        ({"unwritten": "no write succeeded"}, "no write succeeded"),
        ({"unexpected_ends": ("n1", "n2", "n3")}, "n1; n2, and 1 more"),
    ],
)
def test_a_run_without_evidence_is_unknown_with_the_reason(tmp_path, changes, reason):
    results = check(tmp_path, **changes)

    assert results.valid is Verdict.UNKNOWN
    assert reason in results.headline
    assert reason in results.gaps[0].reason
    assert results.gaps[0].code is not GapCode.UNDECIDED
    for one in evidence_of(results).values():
        assert one.valid in {Verdict.TRUE, Verdict.UNKNOWN}
        assert one.message


def test_the_commonest_error_is_quoted_only_if_most_requests_failed(tmp_path):
    texts = ["Timeout", "Refused: 1", "Refused: 2", "Refused: 2"]
    errors = [(info, "add", {"error": text}) for text in texts]

    most, half = (check(tmp_path, adds=n, errors=errors).check("load").message for n in (3, 4))

    assert most.endswith('; 3 ended with errors like "Refused: 2", for example add(1002)')
    assert half.endswith("(minimum 50)")


def test_a_violation_counts_even_if_the_run_tested_little(tmp_path):
    results = check(tmp_path, adds=10, lost=3, settled_ns=None)

    assert results.valid is Verdict.FALSE
    assert results.headline == results.findings[0].message
    assert "3" in results.headline


def test_a_model_that_cannot_be_imported_leaves_the_stored_verdict_alone(tmp_path):
    check(tmp_path, lost=3)
    write_settings(tmp_path, {"model": "absent:step"})

    with pytest.raises(ValueError, match="cannot import the model"):
        check_run(tmp_path)

    assert json.loads((tmp_path / "results.json").read_text())["valid"] is False


@pytest.mark.parametrize("ending", [{"cut_short": "the run was stopped"}, {"healed_ns": None}])
def test_a_stopped_run_does_not_claim_that_its_faults_had_no_effect(tmp_path, ending):
    message = check(tmp_path, unbitten=("kill", "pause"), **ending).check("faults").message

    assert message == "the faults were stopped early; 1 of 1 faults reached the system: 1 kill"


@pytest.mark.parametrize("action", [Kill, Outage])
def test_only_an_outage_excuses_that_almost_all_requests_failed(tmp_path, action):
    results = check(tmp_path, errors=[(info, "add", {})] * 600, action=action(("n1",)))

    assert (results.check("load").valid is Verdict.TRUE) == (action is Outage)
