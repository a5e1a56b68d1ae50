"""The evidence rules agree with plain definitions, on runs with many faults and open requests."""

import asyncio
import socket
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from jepsen_lite import Target, Verdict
from jepsen_lite.history import Event, EventType, Operation
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.observer import Look, Observer
from jepsen_lite.run.recovery.diagnosis import problem_of_writes
from jepsen_lite.run.recovery.observations import OtherCauses
from jepsen_lite.run.recovery.waits.clock import Clock
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.run.recovery.waits.reliability import Reliability
from jepsen_lite.run.recovery.waits.requests import Requests
from jepsen_lite.run.recovery.waits.warm_up import count_writers
from jepsen_lite.run_checks import evidence
from jepsen_lite.run_checks.record import RunEnd
from jepsen_lite.run_checks.recovery import check_recovery
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.clients.target_client import Extension
from tests.jepsen_lite.nemeses.fakes import FakeCluster, FakeNetwork
from tests.support.virtual_time import InstantLoop

NODES = ("n1", "n2", "n3")
TIMES = st.integers(0, 8)
OUTCOMES = st.sampled_from(["ok", "ok", "ok", "fail", "refused", "info", "open"])
BATCHES = st.tuples(
    st.sampled_from(["read", "write"]),
    OUTCOMES,
    TIMES,
    st.integers(0, 2),
    st.sampled_from([1, 4, 5, 49, 50]),
)


@st.composite
def fault_records(draw):
    begin, node = draw(TIMES), draw(st.sampled_from(NODES[:2]))
    effect = FaultEffect(
        failover=draw(st.sampled_from([None, True, False])),
        kept_answering=draw(st.sampled_from([None] * 9 + [(node,)])),
    )
    kind = draw(st.sampled_from(["kill", "isolate"]))
    end = draw(st.sampled_from([None, begin + 1, begin + 2, begin + 4]))
    did_bite, leader = draw(st.integers(0, 4)) > 0, draw(st.sampled_from([None, node]))
    return FaultRecord(1, kind, "", (node,), (), (), begin, "", end, effect, did_bite, None, leader)


def ending_with(**fields):
    usual = {"faults_begin_ns": 0, "healed_ns": 7, "settled_ns": 1, "responses_min": 1}
    return RunEnd(seed=1, nodes=NODES, faults_seconds=1, wants_faults=True, **usual | fields)


def operations_of(batches):
    for f, outcome, sent, latency, size in batches:
        kind = {"ok": EventType.OK, "info": EventType.INFO}.get(outcome, EventType.FAIL)
        invoke = Event(process=0, type=EventType.INVOKE, f=f, value=None, time=sent)
        end = Event(
            process=0, type=kind, f=f, value=None, time=sent + latency, extra={"code": outcome}
        )
        if outcome == "open":
            yield from [
                Operation(invoke=invoke, invoked_at=1, completion=None, completed_at=None)
            ] * size
        else:
            yield from [
                Operation(invoke=invoke, invoked_at=1, completion=end, completed_at=2)
            ] * size


def has_enough_load(batches, faults, ending):
    """The rules for `low-load`, written independently of the check."""

    def number(*, f=None, outcomes=None, done_from=0, sent_after=-1):
        return sum(
            size
            for name, outcome, sent, latency, size in batches
            if f in {None, name}
            and (outcomes is None or outcome in outcomes)
            and (outcome == "open" or sent + latency >= done_from)
            and sent_after < sent <= ending.healed_ns
        )

    begin, handled = ending.faults_begin_ns, {"ok", "fail"}
    least = max(ending.responses_min, number(done_from=begin) // 10)
    if number(outcomes=handled, done_from=begin) < least:
        return False
    middle = min(
        ((one.begin_ns + (one.end_ns or one.begin_ns)) // 2 for one in faults), default=begin
    )
    first_end = min((one.end_ns for one in faults if one.end_ns), default=99)
    for f in ("read", "write"):
        for since in (0, middle):
            if number(f=f, done_from=since) >= 5 and not number(
                f=f, outcomes={"ok"}, done_from=since
            ):
                return False
        others = number(outcomes=handled, sent_after=first_end)
        is_tried = min(others, number(f=f, sent_after=first_end)) >= 50
        if is_tried and not number(f=f, outcomes=handled, sent_after=first_end):
            return False
    return True


@pytest.mark.long
@given(
    st.lists(BATCHES, max_size=7),
    st.lists(fault_records(), max_size=3),
    st.integers(0, 3),
    st.sampled_from([1, 5, 50]),
)
def test_the_load_check_agrees_with_its_definition(batches, faults, begin, least):
    ending = ending_with(faults_begin_ns=begin, responses_min=least)

    verdict = evidence.check_load(list(operations_of(batches)), faults, ending).valid

    assert verdict is (
        Verdict.TRUE if has_enough_load(batches, faults, ending) else Verdict.UNKNOWN
    )


def test_the_first_fault_decides_from_when_successes_count():
    faults = [FaultRecord(1, "kill", "", (), (), (), time, "", time + 2) for time in (0, 4)]
    early = [("write", "ok", 0, 0, 5), ("write", "ok", 1, 0, 1), ("read", "ok", 3, 0, 50)]

    def verdict(*batches):
        return evidence.check_load(list(operations_of(batches)), faults, ending_with()).valid

    assert verdict(*early, ("write", "info", 6, 0, 5)) is Verdict.TRUE
    assert verdict(*early, ("write", "open", 3, 0, 50)) is Verdict.UNKNOWN
    assert verdict(early[0], ("write", "open", 1, 0, 5)) is Verdict.UNKNOWN
    assert (
        verdict(early[0], ("write", "info", 1, 0, 5), ("write", "ok", 8, 0, 9)) is Verdict.UNKNOWN
    )


@given(st.lists(fault_records(), max_size=5))
def test_the_faults_check_agrees_with_its_definition(faults):
    effective = [one for one in faults if one.did_bite]

    def is_excused(fault):
        return any(
            one.bit.failover
            and (one.kind, bool(one.leader)) == (fault.kind, bool(fault.leader))
            and (one.leader or one.target == fault.target)
            for one in effective
        )

    is_earned = (
        effective
        and not any(one.bit.kept_answering for one in faults)
        and all(is_excused(one) for one in effective if one.bit.failover is False)
    )

    verdict = evidence.check_faults(faults, ending_with()).valid

    assert verdict is (Verdict.TRUE if is_earned else Verdict.UNKNOWN)


def test_a_ready_cluster_that_accepts_no_writes_has_not_recovered():
    assert check_recovery(ending_with()).valid is Verdict.TRUE
    assert check_recovery(ending_with(unwritten="no write")).valid is Verdict.UNKNOWN


def recover(folder, before, after):
    """Return what is missing and the time waited for it.

    The (node, operation) pairs *before* succeed before the faults, and those in *after* afterwards.
    """

    async def main():
        cluster = FakeCluster(NODES, folder, FakeNetwork(), names_leader=False)
        activity = Activity(cluster.now, lambda request, _: request.f != "read")
        working, no_faults = set(before), SimpleNamespace(active=(), closed=())
        reliability = Reliability(cluster, Target(), no_faults)
        activity.subscribe(reliability.note)

        async def client(process, node, f):
            while True:
                activity.sent(process)
                works = (node, f) in working  # A response may arrive after the healing.
                await asyncio.sleep(0.1)
                outcome = Outcome(type=EventType.OK if works else EventType.INFO)
                activity.received(process, node, Request(f), outcome)

        pairs = [(node, f) for node in NODES for f in ("read", "write", "cas")]
        tasks = [asyncio.create_task(client(n, *pair)) for n, pair in enumerate(pairs)]
        writers = await count_writers(cluster, activity, 1.05)
        working, healed_ns = set(after), cluster.now()
        assert healed_ns == pytest.approx(1.05e9)
        clock = Clock(cluster.now, 1)
        workload = SimpleNamespace(extension=Extension())
        monitors = Monitors(cluster, workload, activity, reliability, None, None, writers)
        writes = await Requests(monitors, clock, Look.FULL).await_writes(1)
        problem = problem_of_writes(writes, OtherCauses(), 1)
        for task in tasks:
            task.cancel()
        return problem.text if problem else "", (cluster.now() - healed_ns) / 1e9

    with asyncio.Runner(loop_factory=InstantLoop) as runner:
        return runner.run(main())


PAIRS = st.sets(st.tuples(st.sampled_from(NODES), st.sampled_from(["read", "write", "cas"])))


@pytest.mark.long
@given(before=PAIRS, after=PAIRS)
def test_recovery_needs_as_many_writers_and_every_kind_of_operation(
    tmp_path_factory, before, after
):
    writers = [len({node for node, f in pairs if f != "read"}) for pairs in (before, after)]
    has_recovered = writers[1] >= writers[0] and {f for _, f in before} <= {f for _, f in after}

    missing, _ = recover(tmp_path_factory.getbasetemp(), before, after)

    assert (missing == "") == has_recovered


EVERYTHING = {(node, f) for node in NODES for f in ("read", "write", "cas")}


def test_recovery_is_proven_as_soon_as_enough_requests_have_ended(tmp_path):
    missing, seconds = recover(tmp_path, EVERYTHING, EVERYTHING)

    assert missing == ""
    assert 0.25 <= seconds < 0.5  # Nine clients need four rounds for 30 requests.


@pytest.mark.parametrize(
    "after, problem",
    [
        ({("n1", "read")}, "no write succeeded for 1 s"),
        ({("n2", "cas")}, "only n2 accepted writes, instead of 3 nodes, for 1 s"),
        ({(node, "write") for node in NODES}, "the system handled no cas and no read for 1 s"),
    ],
)
def test_a_failure_to_recover_names_what_is_missing(tmp_path, after, problem):
    missing, seconds = recover(tmp_path, EVERYTHING, after)

    assert missing.startswith(problem)
    assert seconds >= 1


def test_a_killed_node_whose_port_is_still_open_kept_answering():
    with socket.create_server(("127.0.0.1", 0)) as alive, socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        members = {
            name: SimpleNamespace(
                name=name, host="127.0.0.1", listen={"a": one.getsockname()[1]}, public={"a": 0}
            )
            for name, one in (("n1", alive), ("n2", dead))
        }
        active = ActiveFault(None, gone={"n1": -9, "n2": -9})

        Observer(SimpleNamespace(members=members), None, None, None).probe_killed(active)

    assert active.successor.kept_answering == ("n1",)
