"""A finding at a message is one sentence and one picture."""

import json

import pytest

from jepsen_lite.machine.proxy.messages.keys import MessageKey
from jepsen_lite.nemeses.messages.record import (
    Action,
    Aim,
    Arrow,
    Point,
    SweepRecord,
    Trial,
    write_sweep,
)
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.report.summary import report_run
from jepsen_lite.run_checks.at_message import describe_trial
from jepsen_lite.run_checks.results import Results
from tests.jepsen_lite.report.reading import one, parse, rows, text
from tests.jepsen_lite.report.runs import make_run, stale_read

POINT = Point("submit", "broker", MessageKey.parse("entry>worker:response+to+BRPOP:1"))
ARROWS = (
    Arrow("clients", "n1", "LPUSH"),
    Arrow("n1", "n3", "response to BRPOP"),
    Arrow("n3", "n1", "<script>x</script>"),
)


def trial(action=Action.KILL_RECEIVER, arrows=ARROWS, at=1, parts=None):
    killed = {Action.KILL_SENDER: arrows[at].source, Action.KILL_RECEIVER: arrows[at].target}
    return Trial(
        point=POINT,
        action=action,
        entry="n1",
        parts=parts or {},
        arrows=arrows,
        at=at,
        killed=killed.get(action),
        seconds=3.0,
        outcome="ok",
        begin_ns=10**9,
        end_ns=4 * 10**9,
    )


def report(folder, culprit, confirmed=True, verdict=Verdict.FALSE):
    """Return the summary, the JSON and the page of a run that stopped at *culprit*."""
    make_run(folder, stale_read(seen="old"))
    (folder / "run.toml").write_text('target = "shop"\nroles = ["broker", "worker", "worker"]\n')
    sweep = SweepRecord(
        trials=[trial(Action.RESET), culprit],
        culprit=culprit,
        confirmed=confirmed,
        missed=[Aim(POINT, Action.DELAY, 1)],
        untried=[Aim(POINT, Action.HOLD, 3)],
    )
    write_sweep(folder, sweep)
    findings = (Finding("lost", "1 job was lost.", (1,)),) * (verdict is Verdict.FALSE)
    stored = Results(
        (Check("jobs", verdict, "checked", findings=findings),), None, sweep=sweep
    ).to_json()
    (folder / "results.json").write_text(json.dumps(stored))
    return report_run(folder), stored, parse(folder / "report.html")


def test_the_headline_names_the_fault_the_message_and_the_promise(tmp_path):
    summary, stored, page = report(tmp_path, trial())

    sentence = (
        "After {} was killed just before receiving the response to BRPOP from {} during submit: "
        "1 job was lost."
    )
    assert stored["headline"] == sentence.format("n3", "n1")
    assert stored["at_message"]["receiver"] == "n3"
    assert summary.splitlines()[0] == text(one(page, "h1")) == sentence.format("worker.2", "broker")
    assert summary.count("1 job was lost") == 1
    picture = one(page, "div[@class='sequence']")
    titles = picture.findall(".//text[@class='title']")
    assert list(map(text, titles)) == ["client", "broker", "worker.2"]
    assert text(one(picture, "g[@class='hit']")) == "response to BRPOPkilled, down 3 s"
    assert text(one(picture, "g[@class='expected']")) == "<script>x</script>"
    assert page.find(".//script") is None
    points = one(page, "details[@open]")
    assert rows(points)[0][:3] == ["broker", "worker", "response to BRPOP"]
    marks = [mark.get("title") for mark in points.findall(".//td//b")]
    assert marks == ["tried", "not reached", "not tried", "failed"]


@pytest.mark.parametrize(
    "confirmed, verdict",
    [(False, Verdict.FALSE), (True, Verdict.UNKNOWN), (None, Verdict.TRUE)],
)
def test_a_trial_is_not_blamed_if_it_did_not_repeat_or_no_check_failed(
    tmp_path, confirmed, verdict
):
    summary, stored, page = report(tmp_path, trial(), confirmed, verdict)

    assert "at_message" not in stored
    assert "BRPOP" not in stored["headline"]
    is_drawn = page.find(".//div[@class='sequence']") is not None
    assert ("BRPOP" in summary) == is_drawn == (verdict is not Verdict.TRUE)


def test_a_long_operation_is_drawn_around_its_fault(tmp_path):
    culprit = trial(Action.HOLD, ARROWS * 500, 334, {"n1": "leader"})

    picture = one(report(tmp_path, culprit)[2], "div[@class='sequence']")

    assert len(picture.findall(".//g")) == 31
    assert "314 earlier messages" in text(picture)
    assert describe_trial(culprit).startswith("the 112th response to BRPOP from the leader n1 to")
