"""The report quotes the nodes' logs among the faults."""

import json
from random import Random

import msgspec
import pytest

from jepsen_lite.machine.cluster.timed_log import TIMES_FILE, LogTimer, TimedLog
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.plan import write_settings
from jepsen_lite.report.log_section import PAGE_BYTES
from jepsen_lite.report.page import write_report
from tests.jepsen_lite.history.lines import invoke, ok
from tests.jepsen_lite.report.reading import parse, text

SECOND = 10**9
LOST = Finding("lost", "A write was lost.", (1, 3))


class Folder:
    """A run with a write at 10 s, a kill from 20 to 22 s, and a read at 90 s."""

    def __init__(self, path):
        self.path, self.timers, self.now = path, {}, 0
        write_settings(path, {"model": "set", "target": "toy"})
        for f, value, at in (("add", 1, 10), ("read", [], 90)):
            for event in (invoke, ok):
                self.append("history.jsonl", event(0, f, value, time=at * SECOND, node="n1"))
        kill = FaultRecord(1, "kill", "process", ("n1",), ("n1",), (), 20 * SECOND, "", 22 * SECOND)
        self.append("faults.jsonl", kill)

    def append(self, name, line):
        with (self.path / name).open("ab") as file:
            file.write(msgspec.json.encode(line) + b"\n")

    def prints(self, node, at, data):
        log, self.now = self.path / "nodes" / node / "log", at * SECOND
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("ab") as file:
            file.write(data)
        self.timers.setdefault(node, LogTimer(log, lambda: self.now)).mark()

    def runs_and_exits(self, node, at, data, *, killed=False):
        event = {"name": node, "pid": 0, "event": "started", "time_ns": (at - 1) * SECOND}
        self.append("processes.jsonl", event)
        self.prints(node, at, data)
        event |= {"event": "ended", "time_ns": self.now, "returncode": 3, "by_harness": killed}
        self.append("processes.jsonl", event)

    def excerpts(self, *findings, name="alive"):
        valid = False if findings else "unknown"
        check = {"valid": valid, "message": "", "findings": [one.to_json() for one in findings]}
        stored = {"valid": valid, "checks": {name: check | {"blamed": ["n2"]}}}
        (self.path / "results.json").write_text(json.dumps(stored))
        blocks = parse(write_report(self.path)).findall(".//pre[@class='log']")
        return [[" ".join(text(row).split()) for row in block] for block in blocks]


@pytest.fixture
def run(tmp_path):
    return Folder(tmp_path)


def test_a_start_after_the_shutdown_is_not_shown_beside_a_finding(run):
    run.prints("n1", 91, b"serving\n")
    run.timers["n1"].mark(shutdown=True)
    run.runs_and_exits("n1", 94, b"voting\n", killed=True)

    [rows] = run.excerpts(LOST)

    assert rows[-1] == "91.000 s n1 | serving"


def test_the_lines_around_a_finding_are_shown_among_its_faults_and_operations(run):
    run.prints("n1", 9, b"\x1b[32mleading\x1b[0m\n")
    run.prints("n2", 21, b"elected\n")
    run.prints("n1", 40, b"idle\n" * 100 + b"Truncating the log\n" + b"idle\n" * 100)

    [rows] = run.excerpts(LOST)

    assert rows[0] == "9.000 s n1 | leading"
    assert rows[1].startswith("10.000 s n1 * add")
    assert rows[2:-1] == [
        "20.000 s * fault: kill of n1",
        "21.000 s n2 | elected",
        "22.000 s * healed: kill of n1",
        "n1 | [500 bytes omitted]",
        "40.000 s n1 | Truncating the log",
    ]


@pytest.mark.parametrize("findings", [[], [LOST], [Finding("crash", "n1 crashed.", ())]])
def test_the_first_exit_comes_first_with_its_cause(run, findings):
    run.runs_and_exits("n2", 20, b"a fatal error before the kill\n", killed=True)
    run.runs_and_exits("n2", 23, b"page 7 is corrupted\n" + b"a stack frame\n" * 500)
    run.runs_and_exits("n1", 25, b"no quorum")
    run.runs_and_exits("n2", 27, b"connection timed out\n")

    first, second, *_ = run.excerpts(*findings)

    assert next(row for row in first if "|" in row) == "23.000 s n2 | page 7 is corrupted"
    assert first[-1] == "23.000 s n2 * exited unexpectedly with code 3"
    assert "20.000 s * fault: kill of n1" in first
    assert "25.000 s n1 | no quorum" in second


@pytest.mark.parametrize("findings", [[], [Finding("no-rejoin", "n2 never rejoined.", ())]])
def test_a_node_that_does_not_rejoin_is_quoted_since_its_last_start(run, findings):
    run.runs_and_exits("n2", 20, b"serving\n", killed=True)
    run.runs_and_exits("n2", 30, b"waiting for a donor\n", killed=True)
    run.prints("n1", 30, b"serving\n")

    [rows] = run.excerpts(*findings, name="recovery")

    assert [row for row in rows if "|" in row] == ["30.000 s n2 | waiting for a donor"]


@pytest.mark.parametrize("findings", [[], [LOST], [Finding("no-rejoin", "n2 is stuck.", ())]])
def test_the_shutdown_after_the_run_is_not_quoted(run, findings):
    run.prints("n2", 91, b"the read failed\n")
    run.timers["n2"].mark(shutdown=True)
    run.prints("n2", 91, b"FATAL: stopped\n")

    [rows] = run.excerpts(*findings, name="recovery")

    assert [row for row in rows if "|" in row] == ["91.000 s n2 | the read failed"]
    assert "91.000 s n2 | FATAL: stopped" in run.excerpts(Finding("alive", "Unclean.", ()))[0]


def test_without_a_recorded_shutdown_an_excerpt_ends_with_the_history(run):
    run.prints("n1", 89, b"serving\n")
    run.prints("n1", 91, b"FATAL: stopped\n")

    [rows] = run.excerpts(LOST)

    assert [row for row in rows if "|" in row] == ["89.000 s n1 | serving"]


@pytest.mark.long
def test_logs_stay_text_and_their_size_is_bounded(run):
    run.excerpts(*[LOST] * 3)
    page = run.path / "report.html"
    without_logs = page.stat().st_size
    for node in ("n1", "n2", "n3"):
        run.prints(node, 9, Random(0).randbytes(5_000) + b"x" * 100_000)
        for at in (11, 21, 23):
            run.runs_and_exits(node, at, (b"</pre><script>\0\xff" + b"&" * 400 + b"\n") * 30)

    excerpts = run.excerpts(*[LOST] * 3)

    assert any("</pre><script>\\x00" in row for row in excerpts[0])
    assert "no room" in excerpts[-1][-1]
    assert b"<script" not in page.read_bytes()
    assert page.stat().st_size - without_logs < PAGE_BYTES + 10_000


@pytest.mark.parametrize("times", ["", "nonsense\n", '{"time_ns": 1, "size": -5}\n'])
def test_a_run_without_usable_times_still_gets_its_report(run, times):
    run.prints("n1", 9, b"leading\n")
    (run.path / "nodes" / "n1" / TIMES_FILE).write_text(times)

    assert run.excerpts(LOST) == []


def test_a_log_that_was_emptied_gets_new_times(run):
    run.prints("n1", 9, b"a long first line\n")
    (run.path / "nodes" / "n1" / "log").write_bytes(b"")
    run.prints("n1", 21, b"again\n")

    assert "21.000 s n1 | again" in run.excerpts(LOST)[0]


TRACES = """\
Traceback (most recent call last):
  File "/app/errors.py", line 3, in connect
    raise error
ConnectionError: refused
During handling of the above exception, another exception occurred:
    |   File "/app/main.py", line 9, in run
    |     assert ready
    | AssertionError: not ready
\tat org.example.ErrorHandler.handle(ErrorHandler.java:7)
main.fatal(0x1)
\t/app/panic.go:12 +0x1d
    the index is corrupt
"""


def test_a_rare_call_of_the_application_is_shown_from_the_middle_of_its_stack(run):
    def stack(*calls):
        library = '  File "/venv/site-packages/orm.py", line 1, in call\n    library()\n' * 20
        own = "".join(f'  File "/app/{call}.py", line 7, in f\n    {call}()\n' for call in calls)
        return f"Traceback (most recent call last):\n{library}{own}{library}OSError\n".encode()

    run.prints("n1", 21, stack(*"abcdef") * 5 + stack("commit") + stack(*"abcdef") * 5)
    run.prints(
        "n2", 21, b"Error\n    at f (/app/node_modules/pg.js:1:1)\n    at g (/app/db.js:2:1)\n"
    )

    [rows] = run.excerpts(LOST)

    at = rows.index('21.000 s n1 | File "/app/commit.py", line 7, in f')
    assert rows[at + 1] == "21.000 s n1 | commit()"
    assert "21.000 s n2 | at g (/app/db.js:2:1)" in rows
    assert not any("library()" in row or "pg.js" in row for row in rows)


def test_the_frames_of_a_stack_trace_are_not_treated_as_errors(tmp_path):
    (tmp_path / "log").write_bytes(TRACES.encode())
    log = TimedLog(tmp_path / "log")
    lines = log.alarming(0, len(TRACES), 20)
    assert log.around(0, TRACES.index("During"), len(TRACES), 1, 2) == lines
    assert [line.text.strip() for line in lines] == [
        "ConnectionError: refused",
        "| AssertionError: not ready",
        "the index is corrupt",
    ]
