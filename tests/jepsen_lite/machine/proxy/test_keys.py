"""Keys separate an operation from the background, and find its messages again."""

import pytest

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.machine.proxy.messages.background import operation_keys
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey, Search


def messages(lines):
    """Parse lines of a link, a label and a size, 1 ms apart. "re" responds to the line before."""
    found = []
    for at, line in enumerate(lines):
        link, label, size = line.split()
        request = at - 1 if label == "re" else None
        label = f"response to {found[-1].label}" if label == "re" else label
        ends = Link(*link.split(">"))
        found.append(Message(at, at / 1000, ends, label, int(size), label == "bytes", request))
    return found


def positions(keys, lines):
    return [next(filter(Search(key).finds, messages(lines))).number for key in keys]


BEAT = ["a>b bytes 5", "b>a bytes 5"]
POLL = ["w>db SELECT 0", "db>w re 0", "w>db COMMIT 0", "db>w re 0"]


def write(size):
    return ["clients>a PUT 1", f"a>b bytes {size}", "b>a bytes 5", "a>clients OK 1"]


@pytest.mark.parametrize("size, later_size", [(9, 8), (9, 30), (5, 5), (6, 30)])
def test_an_entry_and_its_acknowledgement_are_found_among_heartbeats(size, later_size):
    keys = operation_keys(messages(BEAT * 9), messages(BEAT + write(size) + BEAT))

    assert positions(keys, BEAT * 3 + write(later_size) + BEAT) == [6, 7, 8, 9]


def test_a_heartbeat_just_before_a_larger_entry_is_skipped():
    lines = write(9)
    lines.insert(1, BEAT[0])

    assert positions(operation_keys(messages(BEAT), messages(lines)), lines) == [0, 2, 3, 4]


def test_the_poll_that_gets_a_job_and_its_commit_belong_to_the_operation():
    job = ["clients>db INSERT 0", "db>clients re 1", POLL[0], "db>w re 1", *POLL[2:]]

    keys = operation_keys(messages(POLL), messages(POLL + job + POLL * 2))

    assert positions(keys, POLL * 2 + job + POLL) == [8, 9, 11, 12, 13]


def test_an_idle_cluster_has_no_keys():
    assert operation_keys(messages(BEAT + POLL), messages((POLL + BEAT) * 3)) == {}


@pytest.mark.parametrize(
    "text", ["", "a>b:X", "a>b:X:0", ",a>b:X:1", "a>b:<b>:1", ",".join(["a>b:X:1"] * 6)]
)
def test_an_invalid_key_is_refused(text):
    with pytest.raises(ValueError, match="is not a message"):
        MessageKey.parse(text)
