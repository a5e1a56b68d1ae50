"""The report of any target leads with its worst finding, and shows the proof beside the faults."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.history import Event, EventType, read_history
from jepsen_lite.outcome.verdict import Check, Finding, Verdict
from jepsen_lite.report.jepsen_faults import faults_from_events
from jepsen_lite.report.page import write_history_report, write_report
from jepsen_lite.report.summary import report_run
from tests.jepsen_lite.report.foreign import Run, failed, lost_and_stale
from tests.jepsen_lite.report.forgetful import checked
from tests.jepsen_lite.report.reading import extent, one, parse, rows, text

PASSED = Check("set", Verdict.TRUE, "No element was lost.")


@pytest.fixture
def page(tmp_path):
    return parse(write_report(lost_and_stale(tmp_path, untested=["Members were not changed."])))


def test_the_page_leads_with_the_worst_finding_and_names_what_was_tested(page):
    header = one(page, "header")

    assert text(one(header, "h1")) == "69 acknowledged writes were lost."
    subject = [text(part) for part in one(header, "p")]
    assert subject == ["Violation", "redis 7.0.15", "set workload", "3 nodes", "seed 7"]
    assert text(one(header, "pre")) == "jepsen-lite run --target redis --seed 7"
    assert "the timing will differ" in text(header)
    assert "Members were not changed." in text(page)


def test_lost_and_stale_are_separate_findings(page):
    lost, stale = page.findall(".//section")

    assert "A write is lost if" in text(lost)
    assert "A read is stale if" in text(stale)
    link = one(page, "header//a")
    assert (text(link), link.get("href")) == ("1 read was stale.", f"#{stale.get('id')}")


def test_the_table_of_a_proof_lists_each_operation_with_the_active_faults(page):
    assert rows(one(page, "section")) == [
        ["1.", "1", "4.000 s", "2.0 ms", "0", "n1", "add 17", "ok", "isolate of n1"],
        ["2.", "7", "10.000 s", "2.0 ms", "1", "n2", "final read", "returned [18]", "none"],
    ]


def test_the_close_up_draws_operations_inside_or_after_the_faults_as_they_happened(page):
    section = one(page, "section")
    cut = extent(one(section, "*[@class='drawing']//rect[@class='fault network']"))
    kill = extent(one(section, "rect[@class='fault processes']"))
    add = extent(one(section, "rect[@class='step write']"))
    read = extent(one(section, "rect[@class='step culprit']"))

    assert cut[0] < add[0] < add[1] < cut[1] < kill[0] < kill[1] < read[0]
    assert add[1] - add[0] > 50, "an operation of 2 ms is visible beside a fault of 3 s"
    assert "halves" not in text(section)


def test_the_leaders_that_the_target_named_are_drawn_without_terms(page):
    tooltips = [text(bar) for bar in page.findall(".//main/div//rect[@class='leadership']")]

    assert tooltips == ["n1 was the leader, seen for 3.0 s", "n2 was the leader, seen for 10.0 s"]
    assert {text(label) for label in page.findall(".//text[@class='term']")} == {"leader"}


def test_huffleraft_without_status_polls_shows_the_leaders_that_the_runner_saw(tmp_path):
    run = Run(target="huffleraft")
    run.leader("n1", 0)
    run.operation(0, "add", 1, 2)

    page = text(parse(write_report(run.write(tmp_path, PASSED))))

    assert "n1 was the leader" in page
    assert "No leader was seen" not in page


def test_the_terminal_leads_with_the_same_finding_and_lists_its_proof_in_order(tmp_path):
    summary = report_run(lost_and_stale(tmp_path, untested=["Members were not changed."]))

    assert summary.splitlines() == [
        "69 acknowledged writes were lost.",
        "  Why.",
        "",
        "     2.000 s  fault: isolate of n1, from 2.0 s to 5.0 s",
        "     4.000 s  process 0 at n1: add 17: ok (history line 1)",
        "     7.000 s  fault: kill of n3, from 7.0 s to 8.0 s",
        "    10.000 s  process 1 at n2: final read: returned [18] (history line 7)",
        "",
        "Also: 1 read was stale.",
        "",
        "failed checks: set",
        "tested: redis 7.0.15, set workload, 3 nodes, seed 7",
        "repeat: jepsen-lite run --target redis --seed 7",
        f"report: {(tmp_path / 'report.html').as_uri()}",
        "verdict: false, FAILED: a violation was found",
    ]
    assert (tmp_path / "report.html").exists()


def test_the_finding_in_the_stored_headline_comes_first(tmp_path):
    page = parse(write_report(lost_and_stale(tmp_path, headline="1 read was stale.")))

    assert [text(kind) for kind in page.findall(".//*[@class='kind']")] == ["stale", "lost"]


def test_every_affected_operation_is_marked_and_counted_by_fault(tmp_path):
    run = Run()
    run.fault("isolate", "n1", 2, 5)
    run.fault("kill", "n2", 7, 8, track="processes")
    run.fault("slow", "n3", 9, 10)
    lines = run.lines(*(run.operation(0, "add", at, at) for at in (1.999, 3, 4, 6, 6.5, 7.5)))
    folder = run.write(tmp_path, failed(Finding("lost", "Lost.", lines[:1], instances=lines)))

    sentence = (
        "Of the 6 affected operations, 3 ran during isolate of n1 at 2.0 s; "
        "2 ran in the 1.0 s before kill of n2 at 7.0 s, after isolate of n1 had ended; "
        "1 ran during kill of n2 at 7.0 s."
    )
    assert sentence in report_run(folder)
    page = parse(folder / "report.html")
    assert sentence in text(one(page, "section"))
    assert one(page, "main/div//*[@class='finding-mark']").get("d").count("M") == 6

    run.write(tmp_path, failed(Finding("stale", "Stale.", lines[:1], instances=lines[:3])))
    assert "All 3 affected operations ran during isolate of n1 at 2.0 s." in report_run(folder)
    run.write(tmp_path, failed(Finding("stale", "Stale.", lines[:1], instances=lines[3:5])))
    assert "affected operations" not in report_run(folder)
    run.write(tmp_path, failed(Finding("stuck", "Stuck.", lines[:1], instances=lines[3:5])))
    assert "Both affected operations ran in the 1.0 s before kill of n2" in report_run(folder)


@pytest.mark.parametrize("fault_at", [0, 3, 9])
def test_the_faults_are_ruled_out_only_if_the_proof_ends_before_them(tmp_path, fault_at):
    run = Run()
    run.fault("kill", "n1", fault_at, fault_at + 0.5)
    lines = run.lines(*(run.operation(0, "add", at, at) for at in (1, 2, 5)))

    summary = report_run(run.write(tmp_path, failed(Finding("x", "?", lines, instances=lines[:2]))))

    assert ("before the first fault" in summary) == (fault_at == 9)
    assert "during a fault" not in summary


def test_repeated_jobs_are_not_blamed_on_the_fault_during_their_submits(tmp_path):
    run = Run(model="jobs-exactly-once")
    run.fault("slow", "n1", 0.5, 2.5)
    run.fault("kill", "n2", 3, 4)
    for job in (1, 2):
        run.operation(0, "submit", job, job)
    run.operation(0, "read", None, 5, result={"finished": [1, 2, 1, 2]})

    summary = report_run(checked(run, tmp_path))

    assert "fault: kill of n2" in summary
    assert "during slow" not in summary


@pytest.mark.parametrize(
    "names, expected",
    [
        ("start start stop stop start", [("fault", 0, 3), ("fault", 4, None)]),
        ("start-partition kill start stop-partition", [("partition", 0, 3), ("kill", 1, 2)]),
        ("pause pause resume resume bump-clock", [("pause", 0, 3), ("bump-clock", 4, 4)]),
        ("stop kill start resume start", [("kill", 1, 2), ("fault", 4, None)]),
        ("start kill start", [("kill", 1, 2)]),
    ],
)
def test_the_nemesis_events_of_jepsen_are_paired_by_their_names(names, expected):
    events = [
        Event(process="nemesis", type=EventType.INFO, f=f, value=None, time=time)
        for time, f in enumerate(names.split())
    ]

    assert [(one.kind, one.begin_ns, one.end_ns) for one in faults_from_events(events)] == expected


def test_an_unknown_run_leads_with_the_reason(tmp_path):
    load = Check("load", Verdict.UNKNOWN, "only 46 of 240 operations completed")
    final = Check("final", Verdict.UNKNOWN, "n2 was never read")
    folder = Run().write(tmp_path, PASSED, load, final)

    headline = "The run is inconclusive: only 46 of 240 operations completed."
    assert report_run(folder).startswith(headline)
    header = one(parse(folder / "report.html"), "header")
    assert text(one(header, "h1")) == headline
    assert text(one(header, "ul")) == 'The check "final" is inconclusive: n2 was never read'


def test_a_node_that_crashed_is_the_headline_and_is_marked_in_its_lane(tmp_path):
    folder = Run().write(tmp_path, PASSED, Check("alive", Verdict.FALSE, "n2 exited"))
    (folder / "nodes/n2").mkdir(parents=True)
    (folder / "nodes/n2/log").touch()
    ended = {"name": "n2/2", "event": "ended", "pid": 5, "returncode": 3, "by_harness": False}
    (folder / "processes.jsonl").write_text(json.dumps(ended | {"time_ns": 2 * 10**9}) + "\n")

    page = parse(write_report(folder))

    assert text(one(page, "h1")) == 'The check "alive" failed: n2 exited.'
    assert "n2/2 exited with status 3 unexpectedly, at 2.0 s" in text(page)
    assert "nodes/n2/log" in [link.get("href") for link in page.iter("a")]


def test_the_figures_of_a_check_get_a_table(tmp_path):
    figures = {"Messages per operation": 12.345, "Messages": 46100, "Median latency": "3 ms"}
    folder = Run().write(tmp_path, Check("network", Verdict.TRUE, "", {"figures": figures}))

    assert "Messages per operation: 12.35" in report_run(folder)
    assert rows(parse(folder / "report.html"))[1:] == [
        ["Messages per operation", "12.35"],
        ["Messages", "46,100"],
        ["Median latency", "3 ms"],
    ]


def test_a_cycle_is_drawn_as_transactions_in_the_order_of_its_labelled_arrows(tmp_path):
    run = Run(model="list-append")
    invoked = [
        run.operation(
            key, "txn", [["r", key, None], ["append", (key + 1) % 3, 5]], key + 1,
            result=[["r", key, []], ["append", (key + 1) % 3, 5]],
        )
        for key in range(3)
    ]  # fmt: skip
    a, b, c = run.lines(*invoked)
    cycle = ((a, c, "rw on key 0"), (b, a, "rw on key 1"), (c, b, "rw on key 2"))
    folder = run.write(tmp_path, failed(Finding("G2", "A cycle.", (a, b, c), ("Why.",), cycle)))

    beside = one(parse(write_report(folder)), "*[@class='beside']")

    assert [label.text for label in beside.iter("text")] == [
        *("T1, process 0", "read key 0 = []", "append 5 to key 1", "rw on key 0"),
        *("T5, process 2", "read key 2 = []", "append 5 to key 0", "rw on key 2"),
        *("T3, process 1", "read key 1 = []", "append 5 to key 2", "rw on key 1"),
    ]
    assert len(beside.findall(".//*[@class='arrowhead']")) == 3
    assert text(one(beside, "*[@class='explanation']")) == "Why."


@pytest.mark.parametrize("times", [None, (1, 2, 3, 4, 5, 6), (9, 8, 7, 3, 2, 1)])
def test_a_bare_history_is_drawn_in_the_order_of_its_lines(tmp_path, times):
    events = [
        {"process": process, "type": kind, "f": f, "value": None if f + kind == "readinvoke" else n}
        for process, (f, n) in enumerate((("write", 1), ("write", 2), ("read", 1)))
        for kind in ("invoke", "ok")
    ]
    for event, time in zip(events, times or (), strict=False):
        event["time"] = (1_800_000_000 + time) * 10**9
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(event) + "\n" for event in events))
    history = read_history(path, model_named("register"))
    check = check_history(history, "register")

    page = parse(write_history_report(history, check, tmp_path / "page.html", command="again"))

    assert text(one(page, "h1")) == check.findings[0].message
    assert text(one(page, "pre")) == "again"
    write = extent(page.findall(".//*[@class='wide']//rect[@class='step write']")[-1])
    assert write[1] < extent(one(page, "rect[@class='step culprit']"))[0]
    assert ("Latency" in text(page)) == (times is not None)
    assert "What was not tested" not in text(page)


def test_text_from_a_run_never_becomes_markup_or_a_terminal_command(tmp_path):
    odd = "</title></style><script>\x1b[2J"
    run = Run(target=odd, version=odd, workload=odd, repeat=odd, model="list-append")
    run.fault(odd, odd, 0, 3, track=odd)
    run.leader(odd, 0)
    (line,) = run.lines(run.operation(odd, "txn", [["append", odd, 1]], 1, node=odd, note=odd))
    run.operation(1, "txn", [], 2, type="fail", error=odd)
    finding = Finding(odd, odd + "\ud800", (line,), (odd,), ((line, line, odd),))
    check = Check(odd, Verdict.FALSE, odd, {"figures": {odd: odd}}, (finding,))

    summary = report_run(run.write(tmp_path, check, untested=[odd]), verbose=True)

    assert summary.startswith(r"</title></style><script>\x1b[2J\ud800")
    assert summary.replace("\n", "").isprintable()
    page = parse(tmp_path / "report.html")
    assert page.find(".//script") is None
    assert text(one(page, "pre")) == odd


def test_invalid_results_are_reported_with_the_name_of_the_file(tmp_path):
    (Run().write(tmp_path) / "results.json").write_text('{"checks": []}')

    with pytest.raises(ValueError, match=r"results\.json: Expected `object`"):
        write_report(tmp_path)


@pytest.mark.full
def test_the_report_of_another_target_does_not_load_huffleraft(tmp_path):
    program = (
        "import pathlib, sys; from jepsen_lite.report.summary import report_run; "
        "report_run(pathlib.Path(sys.argv[1])); "
        "print([name for name in sys.modules if 'huffleraft' in name])"
    )
    command = [sys.executable, "-c", program, str(lost_and_stale(tmp_path))]

    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout == "[]\n"


@pytest.mark.full
def test_many_operations_and_large_sets_give_a_small_page(tmp_path):
    run = Run(clients=4)
    for number in range(20_000):
        ending = {} if number % 2 else {"type": "fail", "error": f"refused {number}"}
        added = run.operation(number % 4, "add", number, number / 500, took=0.001, **ending)
    final = run.operation(0, "read", None, 41, result=list(range(10_000)))
    folder = run.write(tmp_path, failed(Finding("lost", "Lost.", run.lines(added, final))))

    summary = report_run(folder)

    assert "returned [0, 1, 2, ..., 9997, 9998, 9999] (10,000 elements)" in summary
    assert (folder / "report.html").stat().st_size < 200_000
