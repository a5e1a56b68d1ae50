"""Each check of huffleraft's runs passes a correct run, and fails on the defect that it is for."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from huffleraft.node.codec.peer_messages import HashRequest
from huffleraft.node.runtime.findings import Findings, compare
from jepsen_lite.history import Event, EventType
from jepsen_lite.machine.proxy.links import PeerConnection, ProxyReport
from jepsen_lite.nemeses.faults import PowerLoss
from jepsen_lite.nemeses.journal import FaultRecord, Journal
from jepsen_lite.outcome.gaps import UNSEEN_SYNCS
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.record import FAULTS, NoRecovery, write_ending
from jepsen_lite.run_checks.results import Results
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.targets.huffleraft.cluster.status import Configuration
from jepsen_lite.targets.huffleraft.run_checks.demands import Demands
from jepsen_lite.targets.huffleraft.run_checks.run_data import QUICK_SECONDS, Ending
from tests.jepsen_lite.report.runs import SECOND, event, make_run, stale_read
from tests.jepsen_lite.targets.huffleraft.polls import polled

ENDING = Ending(
    seed=1,
    nodes=("n1", "n2"),
    election_timeout=0.8,
    faults_seconds=1.0,
    faults_begin_ns=0,
    healed_ns=7 * SECOND,
    settled_ns=SECOND,
    last_act="n1 voted for n2 and refused n3",
    second_vote=False,
    demands=None,
)


def write_once(outcome: EventType, found: str | None) -> list[Event]:
    """Return the write of a write-once key with its *outcome*, and a read that *found* a value."""
    lines = [
        event(5, EventType.INVOKE, "write", "v", 1.0),
        event(5, outcome, "write", "v", 1.1),
        event(6, EventType.INVOKE, "read", None, 6.0),
        event(6, EventType.OK, "read", found, 6.1, final=True),
    ]
    return [_on_write_once_key(one) for one in lines]


def _on_write_once_key(line: Event) -> Event:
    return Event(
        process=line.process,
        type=line.type,
        f=line.f,
        key="once/5/1",
        value=line.value,
        time=line.time,
        extra=line.extra,
    )


def check_stored_run(
    folder: Path, events: list[Event], ending: Ending = ENDING, **status: object
) -> Results:
    """Store and check a run with *events*, in which the last poll of n1 returns *status*."""
    make_run(folder, events)
    polls = Lines(folder / "statuses.jsonl")
    usual = {"term": 3, "commit_index": 3, "last_applied": 3, "hash": "aa", "hash_index": 3}
    usual["configuration"] = Configuration(voters=("n1", "n2"))
    polls.append(polled("n1", 8 * SECOND, **(usual | status)))
    polls.append(polled("n2", 8 * SECOND, **usual))
    polls.close()
    connect(folder, seen=5001, made=5001)
    write_ending(folder, ending)
    return check_run(folder)


def connect(folder: Path, *, seen: int, made: int) -> None:
    """Record that n1 has a connection from n2 on port *seen*, and the proxy one on port *made*."""
    log = folder / "nodes" / "n1" / "log"
    log.parent.mkdir(parents=True, exist_ok=True)
    with log.open("a") as lines:
        lines.write(f"2026-01-01T12:00:00.000Z INFO n1 connection from n2, boot 4, port {seen}\n")
    connection = PeerConnection(source="n2", boot=4, target="n1", port=made)
    report = ProxyReport(links=(), peer_connections=(connection,), strangers=0)
    (folder / "proxy.json").write_bytes(msgspec.json.encode(report))


def verdicts(results: Results) -> dict[str, Verdict]:
    """Return the verdict of each check, by its name."""
    return {check.name: check.valid for check in results.checks}


CORRECT_EVENTS = [*stale_read(seen="new"), *write_once(EventType.OK, "v")]


def test_a_correct_run_passes_every_check(tmp_path: Path) -> None:
    results = check_stored_run(tmp_path / "run", CORRECT_EVENTS)

    assert set(verdicts(results).values()) == {Verdict.TRUE}, results.checks


def test_a_node_that_is_gone_after_a_power_loss_is_the_only_accusation(tmp_path: Path) -> None:
    gone = NoRecovery(1, "n2 exited with code 11")
    ending = msgspec.structs.replace(ENDING, no_recovery=gone, unfinished="the voters are unknown")

    results = check_stored_run(tmp_path / "run", CORRECT_EVENTS, ending)

    assert [one.name for one in results.checks if one.valid is Verdict.FALSE] == ["recovery"]
    assert "n2 exited with code 11" in results.headline


@pytest.mark.parametrize("seen", ["new", "old"])
def test_a_run_that_the_disks_cannot_model_is_unknown(tmp_path: Path, seen: str) -> None:
    ending = msgspec.structs.replace(ENDING, unmodelled=("n1 filled its disk",))

    results = check_stored_run(
        tmp_path / "run", [*stale_read(seen=seen), *write_once(EventType.OK, "v")], ending
    )

    assert results.valid is Verdict.UNKNOWN


def test_a_stale_read_is_not_linearizable(tmp_path: Path) -> None:
    results = check_stored_run(
        tmp_path / "run", [*stale_read(seen="old"), *write_once(EventType.OK, "v")]
    )

    assert verdicts(results)["linearizable"] is Verdict.FALSE


@pytest.mark.parametrize(
    "at,active",
    [
        (3.5, "Faults active at the time: isolate-leader of n1."),
        (4.0, "Faults active at the time: isolate-leader of n1; pause-one of n1."),
        (5.0, "Faults active at the time: pause-one of n1."),
        (6.9, "Faults active at the time: none."),
    ],
)
def test_a_violation_names_the_faults_that_were_active(
    tmp_path: Path, at: float, active: str
) -> None:
    *before, invoked, completed = stale_read(seen="old")
    read = [replace(invoked, time=int(at * SECOND)), replace(completed, time=int(at * SECOND) + 1)]

    results = check_stored_run(tmp_path / "run", [*before, *read])

    assert results.check("linearizable").message.endswith(f"before that read began. {active}")


@pytest.mark.parametrize(
    "outcome,found,valid",
    [
        (EventType.OK, None, Verdict.FALSE),
        (EventType.FAIL, "v", Verdict.FALSE),
        (EventType.OK, "else", Verdict.FALSE),
        (EventType.INFO, None, Verdict.UNKNOWN),
    ],
)
def test_once_compares_the_outcome_of_a_write_with_the_final_value(
    tmp_path: Path, outcome: EventType, found: str | None, valid: Verdict
) -> None:
    assert verdicts(check_stored_run(tmp_path / "run", write_once(outcome, found)))["once"] is valid


@pytest.mark.long
@pytest.mark.parametrize(
    "status",
    [
        {"role": "leader", "term": 3},
        {"term": 1},
        {"commit_index": 2, "last_applied": 2},
        {"boot": 2, "term": 1},
    ],
    ids=[
        "two leaders of one term",
        "a term that decreases",
        "a commit index that decreases",
        "a leader's term that was lost in a crash",
    ],
)
def test_leaders_fails_on_an_impossible_status(tmp_path: Path, status: dict[str, Any]) -> None:
    assert (
        verdicts(check_stored_run(tmp_path / "run", CORRECT_EVENTS, **status))["leaders"]
        is Verdict.FALSE
    )


def test_leaders_allows_a_follower_to_lose_its_term_in_a_crash(tmp_path: Path) -> None:
    # n1 led term 2, and was a follower in term 3.
    lost = check_stored_run(tmp_path / "run", CORRECT_EVENTS, boot=2, term=2)

    assert verdicts(lost)["leaders"] is Verdict.TRUE


@pytest.mark.long
@pytest.mark.parametrize("led", ["n1 leads in term {};", "n1 t{} LEADER "])
def test_leaders_finds_the_terms_of_leaders_in_the_logs(tmp_path: Path, led: str) -> None:
    for run, term in (("two of one term", 3), ("falls", 1)):
        log = tmp_path / run / "nodes" / "n1" / "log"
        log.parent.mkdir(parents=True)
        log.write_text("".join(f"12:00:00 INFO n1 {led.format(at)} log\n" for at in (2, term)))

        assert (
            verdicts(check_stored_run(tmp_path / run, CORRECT_EVENTS))["leaders"] is Verdict.FALSE
        )


def test_leaders_fails_on_a_second_vote(tmp_path: Path) -> None:
    ending = msgspec.structs.replace(ENDING, second_vote=True)

    assert (
        verdicts(check_stored_run(tmp_path / "run", CORRECT_EVENTS, ending))["leaders"]
        is Verdict.FALSE
    )


def test_alive_fails_on_an_unexpected_exit_and_on_a_traceback(tmp_path: Path) -> None:
    ending = msgspec.structs.replace(ENDING, unexpected_ends=("n1 exited 1",))
    assert (
        verdicts(check_stored_run(tmp_path / "one", CORRECT_EVENTS, ending))["alive"]
        is Verdict.FALSE
    )

    log = tmp_path / "two" / "nodes" / "n1" / "log"
    log.parent.mkdir(parents=True)
    log.write_text("Traceback (most recent call last):\n")
    assert verdicts(check_stored_run(tmp_path / "two", CORRECT_EVENTS))["alive"] is Verdict.FALSE


@pytest.mark.parametrize("settled_ns", [None, 9 * SECOND])
def test_progress_gives_a_healed_cluster_ten_election_timeouts(
    tmp_path: Path, settled_ns: int | None
) -> None:
    ending = msgspec.structs.replace(ENDING, settled_ns=settled_ns)

    assert (
        verdicts(check_stored_run(tmp_path / "run", CORRECT_EVENTS, ending))["progress"]
        is Verdict.FALSE
    )


def check_with_slow_polls(folder: Path, took: float) -> Results:
    """Check a cluster that never became ready again, while each poll *took* so many seconds."""
    check_stored_run(folder, CORRECT_EVENTS, NEVER_SETTLED)
    polls = Lines(folder / "statuses.jsonl")
    usual = {"term": 3, "commit_index": 3, "last_applied": 3, "ready": False}
    for at in range(8, 40):
        polls.append(polled("n1", at * SECOND, int((at + took) * SECOND), **usual))
    polls.close()
    return check_run(folder)


NEVER_SETTLED = msgspec.structs.replace(ENDING, faults_begin_ns=SECOND, settled_ns=None)


@pytest.mark.long
def test_progress_is_unknown_if_the_machine_became_much_slower(tmp_path: Path) -> None:
    for took in (0, 1.2 * QUICK_SECONDS):  # A slight slowdown is no excuse.
        quick = check_with_slow_polls(tmp_path / f"{took}", took).check("progress")
        assert quick.valid is Verdict.FALSE

    check = check_with_slow_polls(tmp_path / "slow", took=1).check("progress")
    assert check.valid is Verdict.UNKNOWN
    assert check.message.endswith("but the machine had become 8 times slower")


def test_a_run_whose_harness_died_is_checked_as_far_as_it_was_recorded(tmp_path: Path) -> None:
    ending = msgspec.structs.replace(ENDING, healed_ns=None, settled_ns=None, nodes=("n1", "n9"))

    correct = verdicts(check_stored_run(tmp_path / "correct", CORRECT_EVENTS, ending))
    assert {correct[name] for name in ("load", "progress", "members")} == {Verdict.UNKNOWN}
    assert Verdict.FALSE not in correct.values()

    stale = [*stale_read(seen="old"), *write_once(EventType.OK, "v")]
    assert check_stored_run(tmp_path / "stale", stale, ending).valid is Verdict.FALSE


def test_agreement_compares_hashes_at_one_index(tmp_path: Path) -> None:
    differs = check_stored_run(tmp_path / "one", CORRECT_EVENTS, hash="bb")
    assert verdicts(differs)["agreement"] is Verdict.FALSE

    elsewhere = check_stored_run(tmp_path / "two", CORRECT_EVENTS, hash_index=2)
    assert verdicts(elsewhere)["agreement"] is Verdict.UNKNOWN


def test_agreement_fails_on_an_alarm_of_the_cluster_even_if_the_final_states_agree(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    hashes = {"n1": {"keys": b"1"}, "n2": {"keys": b"2"}}
    Findings("n1", lambda _: False).record(compare(HashRequest(7, b"", None), hashes))
    log = tmp_path / "nodes" / "n1" / "log"
    log.parent.mkdir(parents=True)
    log.write_text(caplog.text)

    assert verdicts(check_stored_run(tmp_path, CORRECT_EVENTS))["agreement"] is Verdict.FALSE


def test_a_whole_run_without_load_or_effect_proves_nothing(tmp_path: Path) -> None:
    ending = msgspec.structs.replace(ENDING, demands=Demands(), unbitten=("kill-all",))

    results = check_stored_run(tmp_path / "run", CORRECT_EVENTS, ending)

    assert verdicts(results)["load"] is Verdict.UNKNOWN
    assert results.valid is Verdict.UNKNOWN


def test_a_run_in_which_a_connection_bypassed_the_proxy_is_unknown(tmp_path: Path) -> None:
    run = tmp_path / "run"
    check_stored_run(run, CORRECT_EVENTS)
    connect(run, seen=6002, made=5001)

    check = check_run(run).check("proxied")

    assert check.valid is Verdict.UNKNOWN
    assert check.message == ("n2 (boot 4) connected to n1 from port 6002, bypassing the proxy")


def test_a_run_of_the_first_release_is_checked_with_its_old_log_format(tmp_path: Path) -> None:
    run = tmp_path / "run"
    check_stored_run(run, CORRECT_EVENTS)
    log = run / "nodes" / "n1" / "log"
    log.write_text("2026-01-01T12:00:00.000Z INFO n1 hears n2 in its boot 4 from port 5001\n")

    assert check_run(run).check("proxied").valid is Verdict.TRUE


def test_a_run_without_a_proxy_report_or_peer_connections_is_unknown(tmp_path: Path) -> None:
    run = tmp_path / "run"
    check_stored_run(run, CORRECT_EVENTS)

    (run / "nodes" / "n1" / "log").write_text("")
    assert check_run(run).check("proxied").message == "no node logged a peer connection"
    (run / "proxy.json").unlink()
    assert check_run(run).check("proxied").message == "the proxy wrote no report"
    assert check_run(run).check("proxied").valid is Verdict.UNKNOWN


def test_progress_reports_how_many_snapshots_each_node_installed(tmp_path: Path) -> None:
    check = check_stored_run(tmp_path / "run", CORRECT_EVENTS, installs=2).check("progress")
    assert check.details["installs"] == {"n1": 2, "n2": 0}
    assert check.message.endswith("snapshots installed: 2 on n1")


def test_progress_accuses_a_healed_cluster_that_cannot_change_its_members(tmp_path: Path) -> None:
    ending = msgspec.structs.replace(ENDING, unfinished="after 30 s n1, n2 vote")

    results = check_stored_run(tmp_path / "run", CORRECT_EVENTS, ending)

    assert verdicts(results)["progress"] is Verdict.FALSE
    assert verdicts(results)["members"] is Verdict.FALSE


def test_a_loss_under_mixed_is_doubted_if_the_disks_may_have_missed_a_sync(tmp_path: Path) -> None:
    folder, fault = tmp_path / "run", PowerLoss(("n1",), 0)
    assert check_stored_run(folder, stale_read(seen="old"), ENDING.adding([UNSEEN_SYNCS])).findings
    with Journal(folder / FAULTS) as journal:
        journal.begin(FaultRecord(99, "power-loss", "processes", (), (), (), 0, "", fault=fault))

    assert check_run(folder).valid is Verdict.UNKNOWN
