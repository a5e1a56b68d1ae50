"""The JSON lines of a host in another language. `test_planted_faults.py` plants its mistakes."""

import json
import re
import shutil
from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.conformance import RecordingError, check, lines
from tests.huffleraft.conformance.line_hosts import LineWriter

STORED = Path(__file__).with_name("lines-1")
"""Version 1, which every release must read. Two nodes commit a command, and n2 restarts."""

PAGE = Path(__file__).parents[3] / "docs/learn/host-lines.md"


@pytest.fixture
def run(tmp_path):
    return Path(shutil.copytree(STORED, tmp_path / "run"))


def change(path, old, new):
    """Replace the first *old* in a file, and return the number of its line."""
    before, found, after = path.read_text("utf-8").partition(old)
    assert found
    path.write_text(before + new + after, "utf-8")
    return before.count("\n") + 1


def test_the_stored_lines_conform():
    report = check(STORED)

    assert (report.verdict, report.nodes, report.starts) == ("conforms", ("n1", "n2"), 3)
    assert {"restart after vote", "restart after command", "state", "halt"} <= set(report.covered)


@pytest.mark.long
def test_the_stored_lines_fit_the_schema():
    jsonschema = pytest.importorskip("jsonschema")
    jsonschema.Draft202012Validator.check_schema(schema := lines.schema())
    validator = jsonschema.Draft202012Validator(schema)

    for path in STORED.iterdir():
        for line in path.read_text("utf-8").splitlines():
            validator.validate(json.loads(line))
    assert not validator.is_valid({"type": "Synced", "write": 1})


def test_the_page_quotes_the_stored_lines():
    stored = "".join(path.read_text("utf-8") for path in STORED.iterdir())
    shown = re.findall(r'(?m)^\{"type".*', PAGE.read_text("utf-8"))

    assert len(shown) > 5
    assert [line for line in shown if line not in stored] == []


@pytest.mark.parametrize(
    "file, old, new, difference",
    [
        ("n2.0001", ', "after": 1', "", ".after is 1 in the core, and absent in the port"),
        ("n2.0002", '"stickiness"', '"lease"', '.timer is "stickiness" in the core, and "lease"'),
        ("n2.0001", '"type": "Persist"', '"type": "Write"', '.type of the port is "Write"'),
    ],
)
def test_a_difference_has_the_report_of_compare(run, file, old, new, difference):
    number = change(run / f"{file}.jsonl", old, new)

    (violation,) = check(run).violations

    assert (violation.obligation, violation.record) == ("Difference", number)
    assert difference in violation.sentence
    assert "The core's handler: " in violation.sentence


def test_a_start_from_an_inconsistent_disk_breaks_o2(run):
    change(run / "n2.0002.jsonl", '"current_term": 2', '"current_term": 1')

    (violation,) = check(run).violations

    assert (violation.obligation, violation.node, violation.boot) == ("O2", "n2", 2)
    assert "the log ends in term 2, after the stored term 1" in violation.sentence


@pytest.mark.parametrize("file", ["n1.0001.jsonl", "n1.0002.jsonl"])
@pytest.mark.parametrize("rest", [b"", b'{"type": "Syn', b'{"type": "\xc3', bytes(4096)])
def test_a_last_line_that_a_kill_has_cut_is_no_error(run, file, rest):
    with (run / file).open("ab") as stream:
        stream.write(rest)

    assert check(run).verdict == "conforms"


def test_lines_may_be_written_as_other_platforms_do(run):
    """They get a byte-order mark, CRLF, a long field with a U+2028, and no final newline."""
    for path in run.iterdir():
        text = path.read_text("utf-8").replace('"time"', f'"x": "\u2028{"x" * 70_000}", "time"', 1)
        path.write_text(text.strip(), "utf-8-sig", newline="\r\n")

    assert check(run) == check(STORED)


@pytest.mark.parametrize(
    "old, new, complaint",
    [
        ('{"type": "Synced"', 'ready\n{"type": "Synced"', "but must be one JSON object"),
        ('{"type": "Synced"', '{"type": "Sync"', 'type is "Sync", but must be one of Start, Step'),
        ('"Synced", "write"', '"Synced", "Write"', "write is 0, but must be the number of a"),
        ('"Synced", "write": 1', '"Synced", "write": -1', "-1 is negative"),
        ('"time": ', '"at": ', "time is null, but must be a number of seconds"),
        ('"now": ', '"now": NaN, "x": ', "now is NaN"),
        ('"version": 1', '"version": 2', "version is 2, but must be 1"),
        ('"Step", "server": "n1"', '"Step", "server": "n2"', "as in the file's name"),
        ('"type": "Start"', '"type": "LeaderDisconnected"', "a Start must be the first line"),
        ('"timer": "election"}, "effects', '"timer": 3}, "effects', "event.timer is 3, but"),
        ('"entries_per_append": ', '"entries": ', "entries_per_append"),
    ],
)
def test_any_other_bad_line_is_named(run, old, new, complaint):
    number = change(run / "n1.0001.jsonl", old, new)

    with pytest.raises(RecordingError, match=rf"n1\.0001\.jsonl, line {number}: .*{complaint}"):
        check(run)


@pytest.mark.parametrize(
    "name, complaint",
    [("n2.2.jsonl", "must be named n2.0002.jsonl"), ("n2.0003.jsonl", "n2.0002.jsonl is missing")],
)
def test_the_files_of_a_node_are_numbered_without_gaps(run, name, complaint):
    (run / "n2.0002.jsonl").rename(run / name)

    with pytest.raises(RecordingError, match=complaint):
        check(run)


def test_other_json_lines_are_left_alone(run):
    (run / "history.jsonl").write_text("{}\n", "utf-8")

    assert check(run).verdict == "conforms"


@pytest.mark.parametrize("kind", ["Synced", "Sent", "CarriedOut"])
def test_a_pass_needs_each_kind_of_report(run, kind):
    for path in run.iterdir():
        text = re.sub(rf'(?m)^\{{"type": "{kind}".*\n', "", path.read_text("utf-8"))
        path.write_text(text, "utf-8")

    report = check(run)

    assert report.verdict == "too little to judge"
    assert f"write a {kind} line" in str(report)


@pytest.mark.parametrize("seconds", [0.9, 3])
def test_a_late_timer_is_not_blamed_on_the_durations(run, seconds):
    """Stickiness lasts 0.6 s. It is overdue on n3 and n5, but only n3 has shown its duration."""
    now = 9.0
    heartbeat = core.Received(core.AppendEntriesRequest("n4", 1, core.ORIGIN, (), 0))
    expiry = core.TimerExpired(core.Timer.STICKINESS)
    for node, boot, wait, event in [
        ("n3", 1, 0.6, expiry),
        ("n3", 2, seconds, heartbeat),
        ("n5", 1, seconds, heartbeat),
    ]:
        writer = LineWriter(run, node, lambda: now)  # noqa: B023
        empty = core.Vote(), None, core.ORIGIN, (), 0
        server, _ = writer.recover(node, boot, core.Limits(), *empty, now=now)
        now += wait
        writer.step(server, event, now=now)
        writer.close()

    assert [(one.obligation, one.file) for one in check(run).violations] == [
        ("O4", "n3.0002.jsonl")
    ]
