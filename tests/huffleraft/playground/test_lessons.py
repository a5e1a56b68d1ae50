"""The figures of the book end as the text says, and its programs run.

If one of these tests fails after a change to the core, reread the chapter that shows the figure.
"""

import json
import re
from pathlib import Path

import pytest

from huffleraft.playground import stories
from huffleraft.playground.api import handle

BOOK = Path(__file__).parents[3] / "docs" / "book"

ENDINGS = [
    # The lesson, its bug, the leaders, the log of n3, and what the clients were told.
    ("leader-crash", None, "n2", "1:1 2:2 3:2 4:3 5:3", "ok ok"),
    ("one-write", None, "n1", "1:1 2:2 3:2", "ok"),
    ("no-majority", None, "n1", "1:1 2:2", "ok"),
    ("lost-and-repeated", None, "n1", "1:1 2:2 3:2", "ok"),
    ("four-events", None, "n1", "1:1 2:2", "ok"),
    ("first-election", None, "n1", "1:1 2:2", ""),
    ("split-vote", None, "n4", "1:1 2:3", ""),
    ("old-leader", None, "n2", "1:1 2:2 3:3", ""),
    ("log-repair", None, "n1", "1:1 2:2 3:3 4:3 5:4", ""),
    ("figure-7", None, "n1", "1:1 2:1 3:1 4:4 5:4 6:5 7:5 8:6 9:6 10:6 11:8", ""),
    ("longer-log", "E04", "n1", "1:1 2:2 3:2 4:2 5:2 6:4", "unknown unknown unknown ok"),
    ("longer-log", None, "", "1:1 2:2 3:3 4:3", "unknown unknown unknown ok"),
    ("who-can-win", None, "n3", "1:1 2:2 3:2 4:2 5:5", ""),
    ("figure-8-safe", None, "n3", "1:1 2:2 3:4 4:5", ""),
    ("inherited-entry", None, "n2", "1:1 2:2 3:2 4:3", "unknown"),
    ("slow-leader-disk", None, "n1", "1:1 2:2 3:2", "ok"),
    ("minority-leader", None, "n3", "1:1 2:2 3:3 4:3", "unknown ok"),
    ("stale-term", None, "n1", "1:1 2:2", ""),
    ("one-broken-link", "E14", "n3", "1:1 2:2 3:3", ""),
    ("one-broken-link", None, "n1", "1:1 2:2", ""),
    ("deaf-leader", "E20", "n1", "1:1 2:2 3:2", "pending"),
    ("deaf-leader", None, "", "1:1 2:2 3:2", "unknown"),
    ("one-at-a-time", None, "n1", "1:1 2:2", "ok ok ok"),
    ("pipeline", None, "n1", "1:1 2:2", "ok ok ok"),
    ("batching", None, "n1", "1:1 2:2", "ok ok ok ok"),
    ("full-window", None, "n1", "1:1 2:2 3:2", "ok ok ok ok"),
    ("failed-disk", None, "n2", "1:1 2:2 3:2 4:3", "unknown"),
]


@pytest.mark.long
@pytest.mark.parametrize("name, bug, leaders, log, replies", ENDINGS)
def test_a_lesson_ends_as_its_chapter_says(name, bug, leaders, log, replies):
    request = {"op": "run", "script": stories.load()[name].script, "bug": bug}
    response = json.loads(handle(json.dumps(request)))
    assert response["error"] is None
    frame = response["frames"][-1]
    servers = frame["servers"]

    assert [
        one["id"] for one in servers if one["up"] and one["role"] == "leader"
    ] == leaders.split()
    assert [f"{entry['index']}:{entry['term']}" for entry in servers[2]["log"]] == log.split()
    assert [one["state"] for one in frame["requests"]] == replies.split()
    assert frame["lost_committed"] == (bug == "E04")


def test_the_program_in_chapter_2_prints_what_its_comments_say(capsys):
    text = (BOOK / "02-a-server-is-a-value.md").read_text("utf-8")
    (program,) = re.findall(r"^```python\n(.*?)^```", text, re.DOTALL | re.MULTILINE)

    exec(program, {})

    assert capsys.readouterr().out.splitlines() == re.findall(r"# -> (.*)", program)
