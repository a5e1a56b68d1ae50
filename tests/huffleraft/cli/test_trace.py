"""A trace has one JSON object for each step, and none of a client's data."""

import io
import json
import logging
from pathlib import Path

import pytest

from huffleraft.cli.serve.trace import Trace, tracing
from huffleraft.core import (
    ORIGIN,
    ClientRequested,
    Configuration,
    Entry,
    Event,
    Limits,
    Persisted,
    Server,
    Timer,
    TimerExpired,
    Vote,
    recover,
    step,
)
from huffleraft.errors import ConfigurationInvalid

EVENTS: list[Event] = [
    TimerExpired(Timer.STICKINESS),
    TimerExpired(Timer.ELECTION),
    Persisted(1),
    ClientRequested(((7, b"the client's own words"),)),
    Persisted(2),
]


def alone() -> Server:
    only = Configuration.of({"n1": "a:1"})
    server, _ = recover(
        id="n1",
        boot=4,
        limits=Limits(),
        vote=Vote(1),
        snapshot=None,
        base=ORIGIN,
        entries=(Entry(1, 1, only),),
        last_applied=0,
    )
    return server


def run(trace: Trace) -> Server:
    server = alone()
    for event in EVENTS:
        before = server
        server, effects = step(before, event)
        trace.observe(before, event, server, effects)
    return server


def test_each_step_is_a_line_with_its_event_its_effects_and_the_resulting_server() -> None:
    stream = io.StringIO()

    last = run(Trace(stream))

    lines = [json.loads(line) for line in stream.getvalue().splitlines()]
    assert [line["step"] for line in lines] == list(range(len(EVENTS) + 1))
    assert [line["at"] for line in lines] == sorted(line["at"] for line in lines)
    assert {(line["node"], line["boot"]) for line in lines} == {("n1", 4)}
    assert lines[0]["event"]["type"] == "Recovered"
    assert lines[0]["event"]["entries"][0]["payload"]["voters"] == ["n1"]
    assert lines[2]["event"] == {"type": "TimerExpired", "timer": "election", "advancing": []}
    assert lines[-1]["server"]["commit_index"] == last.commit_index == 3
    assert lines[-1]["server"]["role"]["type"] == "Leader"
    assert lines[-1]["server"]["log"]["last"] == {"type": "EntryId", "term": 2, "index": 3}
    assert "Persist" in [effect["type"] for effect in lines[4]["effects"]]


def test_a_trace_does_not_contain_a_clients_bytes() -> None:
    stream = io.StringIO()

    run(Trace(stream))

    assert "own words" not in stream.getvalue()
    assert '{"bytes":22}' in stream.getvalue()


def test_a_restarted_node_appends_to_the_same_file(tmp_path: Path) -> None:
    for _ in range(2):
        with tracing(tmp_path / "trace") as trace:
            run(trace)

    assert len((tmp_path / "trace").read_text().splitlines()) == 2 * (1 + len(EVENTS))


def test_a_line_torn_by_a_kill_does_not_corrupt_the_next(tmp_path: Path) -> None:
    file = tmp_path / "trace"
    file.write_text('{"node":"n1","boot":3,"st')

    with tracing(file) as trace:
        run(trace)

    torn, first, *_ = file.read_text().splitlines()
    assert torn == '{"node":"n1","boot":3,"st'
    assert json.loads(first)["step"] == 0


def test_a_file_that_cannot_be_written_is_named(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationInvalid, match="cannot be written"), tracing(tmp_path):
        pass


class Full(io.StringIO):
    """A file on a disk without space."""

    def write(self, _: str) -> int:
        raise OSError(28, "No space left on device")


def test_an_unwritable_trace_stops_but_the_node_continues(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with caplog.at_level(logging.WARNING):
        run(Trace(Full()))

    assert [record.getMessage() for record in caplog.records] == [
        "tracing stopped, because the trace file cannot be written: No space left on device"
    ]
