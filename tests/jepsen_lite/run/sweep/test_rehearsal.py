"""A workload whose final requests can be sent only once is swept, and not accused."""

import asyncio

import pytest

from jepsen_lite import Refused, Request, Verdict
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.workload.catalogue import Counter
from tests.jepsen_lite.run.sweep.model import RetriesAfterSecondStore, Service, now, sweep

pytestmark = pytest.mark.long


class Till(Service):
    """A counter that obeys the commands which come through `echo`."""

    closes_at = float("inf")

    async def call(self, method, *arguments):
        if method == "increment" and now() >= self.closes_at:
            raise Refused("closed")
        if arguments == ("close",):
            self.closes_at = now()
        if arguments == ("close soon",):
            self.closes_at = min(self.closes_at, now() + 0.5)
        if arguments == ("drain",):
            self.data.state.total = 0
        return await super().call(method, *arguments)


class Repeatable(Counter):
    last, command, finals = Request("read", None), "nothing", 0

    def final(self):
        self.finals += 1
        return [self.last]

    async def perform(self, call, request):
        outcome = await super().perform(call, request)
        if request is self.last:
            await call("echo", self.command)
        return outcome


class Closes(Repeatable):
    command = "close"


class ClosesSoon(Repeatable):
    command = "close soon"


class Drains(Repeatable):
    command = "drain"


class DrainsWhenRepeated(Repeatable):
    command = property(lambda self: "drain" * (self.finals > 1))


class Raises(Repeatable):
    def final(self):
        assert not self.finals
        return super().final()


class RunsDry(Repeatable):
    def final(self):
        return [] if self.finals else super().final()


class BreaksItsClients(Repeatable):
    async def perform(self, call, request):
        if self.finals and request.f == "add":
            raise AttributeError("the ledger is gone")
        return await super().perform(call, request)


def one_trial(folder, before=""):
    path = folder / "trial.txt"
    path.write_text(f"{before}\nmessage entry>store:notify:1 during=add entry=app do=reset")
    return {"replay": path, "time_limit": 1}


@pytest.mark.parametrize(
    "workload", [Closes, ClosesSoon, Drains, DrainsWhenRepeated, Raises, RunsDry, BreaksItsClients]
)
def test_a_final_that_cannot_be_repeated_only_narrows_the_pass(tmp_path, workload):
    run = sweep(tmp_path, Till, workload, **one_trial(tmp_path))
    assert (run.verdict, run.gaps) == ("true", {"partly-checked"}), run.headline
    assert run.record.trials
    assert run.record.culprit is None
    assert check_run(tmp_path / "discarded").valid is Verdict.UNKNOWN


def test_a_repeatable_final_is_sent_after_each_trial(tmp_path):
    run = sweep(tmp_path, Till, Repeatable, **one_trial(tmp_path))
    assert (run.verdict, run.gaps) == ("true", set()), run.headline
    assert not (tmp_path / "discarded").exists()
    assert "interim" in (tmp_path / "history.jsonl").read_text()


@pytest.mark.parametrize("loss, verdict", [(0, "true"), (3, "false")])
def test_no_fault_that_shares_the_run_is_discarded(tmp_path, loss, verdict):
    class Restarting(Till):
        async def kill(self, nodes):
            self.data.lose(loss)
            return await super().kill(nodes)

    run = sweep(tmp_path, Restarting, Drains, keep_going=True, **one_trial(tmp_path, "kill n2"))
    assert (run.verdict, run.record.culprit) == (verdict, None), run.headline
    assert not (tmp_path / "discarded" / "faults.jsonl").read_text()


def test_a_bug_at_a_message_is_still_found_without_final_requests(tmp_path):
    class Retrying(Till, RetriesAfterSecondStore): ...

    run = sweep(tmp_path, Retrying, Closes)
    assert (run.verdict, run.record.culprit) == ("false", None), run.headline


@pytest.mark.parametrize(
    "workload, seconds",
    [(Raises, 0.7), (Raises, 2), ("counter", 3.5)],
    ids=["before the first final", "in the first final", "a shipped workload"],
)
def test_a_violation_that_no_final_request_explains_is_a_finding(tmp_path, workload, seconds):
    class FailsOnce(Till):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            asyncio.get_running_loop().call_at(seconds, self.data.lose, 100)

    run = sweep(tmp_path, FailsOnce, workload, **one_trial(tmp_path))
    assert (run.verdict, run.record.trials) == ("false", []), run.headline


@pytest.mark.parametrize("workload", [Drains, Raises])
def test_a_run_that_is_stopped_during_the_rehearsal_has_no_finding(tmp_path, workload):
    assert sweep(tmp_path, Till, workload, stop_at=3.3).verdict == "unknown"
