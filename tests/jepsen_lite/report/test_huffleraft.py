"""Tests for huffleraft's parts of a report: its leaders, and its counts of operations."""

import pytest

from jepsen_lite.history import EventType
from jepsen_lite.machine.cluster.timed_log import LogTimer
from jepsen_lite.report.folder import read_run
from jepsen_lite.report.page import write_report
from tests.jepsen_lite.report.reading import parse, text
from tests.jepsen_lite.report.runs import SECOND, event, make_run, stale_read


def operation(f, at, node, term, outcome=EventType.OK, **extra):
    value = "x" if f == "write" else None
    return [
        event(9, EventType.INVOKE, f, value, at - 0.01),
        event(9, outcome, f, value, at, served_by=node, term=term, **extra),
    ]


def periods(folder):
    led = read_run(folder).additions.leaderships
    return {
        (one.node, one.term): (round(one.begin_ns / SECOND, 2), round(one.end_ns / SECOND, 2))
        for one in led
    }


@pytest.mark.parametrize(
    "events, first_ends, second_begins",
    [
        ([], 2.8, 3.0),
        (operation("write", 2.9, "n2", 3), 2.8, 2.9),
        (operation("read", 2.9, "n1", 3), 2.8, 2.9),
        (operation("write", 2.9, "n1", 2), 2.9, 3.0),
        (operation("write", 2.9, "n2", 3, EventType.FAIL, error="no-leader"), 2.8, 3.0),
    ],
    ids=["polls", "early write", "follower's read", "late write", "refusal by a candidate"],
)
def test_a_leader_is_drawn_for_as_long_as_the_polls_and_the_responses_show_it(
    tmp_path, events, first_ends, second_begins
):
    """The polls see n1 until 2.8 s and n2 from 3 s. At 4 s, n1 still serves a read in its term."""
    led = periods(make_run(tmp_path, [*stale_read(seen="old"), *events]))

    assert (led["n1", 2][1], led["n2", 3][0]) == (first_ends, second_begins)


def test_a_term_that_no_poll_saw_begins_when_its_leader_logged_it(tmp_path):
    make_run(tmp_path, [*stale_read(seen="new"), *operation("write", 7.5, "n1", 4)])
    log = tmp_path / "nodes/n1/log"
    log.parent.mkdir(parents=True)
    lines = {1: "\N{CYRILLIC SMALL LETTER ZHE}" * 99, 7: "INFO n1 n1 leads in term 4", 8: "later"}
    timer = LogTimer(log, iter(at * SECOND for at in lines).__next__)
    for line in lines.values():
        with log.open("a", encoding="utf-8") as file:
            print(line, file=file)
        timer.mark()

    assert periods(tmp_path)["n1", 4] == (7.0, 7.5)


def test_the_report_says_how_its_counts_of_operations_relate(tmp_path):
    make_run(tmp_path, stale_read(seen="new"))
    line = '{"process": 5, "type": "%s", "f": "write", "key": "shared/1", "value": "x"}\n'
    (tmp_path / "shared.jsonl").write_text(line % "invoke" + line % "ok")

    page = text(parse(write_report(tmp_path)))

    assert "sent 6 operations in all, and 4 of them succeeded" in page
    assert '"linearizable" uses the 5 in history.jsonl' in page
    assert "use the other 1," in page
    assert '"load"' not in page  # A run that stopped early does not show that check.


@pytest.mark.parametrize("name", ["shared.jsonl", "ending.json", "schedule.txt", "proxy.log"])
def test_the_footer_links_to_every_record_of_the_run(tmp_path, name):
    make_run(tmp_path, stale_read(seen="new"))
    (tmp_path / name).touch()

    assert f'<a href="{name}">' in write_report(tmp_path).read_text()
