"""The lines of the lab protocol are read as its page says."""

import json
import re
from pathlib import Path
from random import Random

import msgspec
import pytest

from huffleraft.lab import Entry, RequestVoteResponse, Saved
from huffleraft.lab.host import RecordingHost
from huffleraft.lab.programs.responses import call_host, decode_response
from huffleraft.lab.programs.stacks import places_in_stack
from huffleraft.lab.programs.values import as_written, decode
from huffleraft.lab.rules import Broken

PAGE = Path(__file__).parents[2] / "docs/book/lab-protocol.md"


def test_the_conversation_on_the_page_is_valid():
    lines = re.findall(rb'^\{"id".*', PAGE.read_bytes(), re.MULTILINE)
    host = RecordingHost(1, 3, Random(0))
    for event, line in zip(map(json.loads, lines[::2]), lines[1::2], strict=True):
        for call in decode_response(line, event["id"], event["event"]).effects:
            call_host(host, call)
    vote = RequestVoteResponse(1, vote_granted=True)
    assert [one.arguments for one in host.effects] == [("election", 212), (3, vote)]
    assert json.loads(lines[2])["saved"] == json.loads(msgspec.json.encode(Saved()))


@pytest.mark.parametrize(
    "text, log",
    [
        (b'{"current_term": 2}', []),
        (b'{"current_term": 2.0, "voted_for": 0, "log": null, "snapshot": null, "mine": {}}', []),
        (b'{"current_term":2,"log":[{"index":1,"term":2,"command":""}]}', [Entry(1, 2, None)]),
    ],
)
def test_empty_values_are_understood_and_come_back_as_written(text, log):
    assert decode(Saved, text) == Saved(2, None, log)
    assert msgspec.json.encode(as_written(decode(Saved, text))) == text


@pytest.mark.parametrize(
    "text, words",
    [
        (b'{"type": "request_vote"}', 'must be spelled "RequestVote"'),
        (b'{"type": "RequestVoteResponse", "term": 1, "voteGranted": true}', "is missing"),
        (b'{"type": "RequestVoteResponse", "term": 1, "vote_granted": "no"}', "true or false"),
        (b'{"type": "RequestVoteResponse", "term": 1.5}', "an integer, not 1.5"),
        (b'{"RequestVote": {}}', 'field "type"'),
    ],
)
def test_a_wrong_message_is_not_taken_for_one_of_the_learners_own(text, words):
    with pytest.raises(ValueError, match=words):
        decode(object, text)


@pytest.mark.parametrize(
    "line, event, words",
    [
        (b"\n", "timeout", "printed '' on stdout"),
        (b"{1 2 []}", "timeout", "on stdout"),
        (b'{"term": 1}', "timeout", "on stdout"),
        (b"Entry {", "timeout", "printed 'Entry {' on stdout"),
        (b"\xff", "timeout", "on stdout"),
        (b'voted{"id": 1}', "timeout", "printed 'voted' on stdout"),
        (b"{not json", "timeout", "malformed"),
        (b'{"id": 1, "eff', "timeout", "malformed"),
        (b'{"id": 1, "Effects": []}', "timeout", "malformed.*unknown field"),
        (b'{"id": 0}', "timeout", "only one response"),
        (b'{"id": 1}', "command", "accepted"),
        (b'{"id": 1, "protocol": 2}', "hello", 'need "protocol": 1'),
    ],
)
def test_a_wrong_line_is_named(line, event, words):
    with pytest.raises(Broken, match=words):
        decode_response(line, 1, event)


@pytest.mark.parametrize(
    "frame",
    [
        "\t{folder}/src/{name}:{line} +0x1d",
        "  at ./src/{name}:{line}:9",
        "    at Server.vote ({url}/src/{name}:{line}:9)",
        "\tat Server.vote({name}:{line})",
        "Server::vote() called at src/{name} line {line}",
        "   at Server.Vote() in {folder}/src/{name}:line {line}",
    ],
)
def test_only_the_learners_lines_are_taken_from_a_stack(frame, tmp_path):
    folder = tmp_path / "my läb"
    (folder / "src").mkdir(parents=True)
    stack = ["/usr/lib/raft.x:1"]
    for line, name in enumerate(["Adapter.x", "raft.x", "raft.x"], 2):
        (folder / "src" / name).touch()
        stack.append(frame.format(folder=folder, url=folder.as_uri(), name=name, line=line))
    path = str(folder / "src/raft.x")
    assert places_in_stack("\n".join(stack), folder) == ((path, 4), (path, 3))
