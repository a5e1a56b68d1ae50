"""The examples log each reason for which they refuse packets, without flooding the log."""

import re
import runpy
import time

import pytest

from huffleraft.driver import DecodeError, Replica, now
from tests.end_to_end.embeddings.cluster import EXAMPLES
from tests.project.test_docs import DOCS, blocks

pytestmark = pytest.mark.long

MEMBERS = {"n1": "a", "n2": "b"}


@pytest.fixture
def refusals():
    return runpy.run_path(str(EXAMPLES / "refusals.py"))


def packet_of_another_cluster():
    stranger = Replica("n2", b"", 0, members=MEMBERS, cluster="other")
    stranger.written(stranger.next_write(), 0)
    return next(stranger.outgoing())[1]


def test_each_reason_is_logged_once_a_minute(refusals, caplog, monkeypatch):
    replica, packet = Replica("n1", b"", now(), members=MEMBERS), packet_of_another_cluster()
    refusals["receive"](replica, b"")
    assert caplog.messages == []

    for seconds, count in ((0, 3), (59, 3), (60, 6)):
        with monkeypatch.context() as patch:
            patch.setattr(time, "monotonic", lambda seconds=seconds: seconds)
            for size in range(len(packet) + 1):
                refusals["receive"](replica, packet[:size])
        assert len(caplog.messages) == count
    assert "of cluster 'other'" in caplog.messages[-1]


def test_many_different_reasons_do_not_flood_the_log(refusals, caplog):
    for number in range(1000):
        refusals["log_refusal"](DecodeError(f"node n{number}"))

    assert len(caplog.messages) == 20


@pytest.mark.parametrize("page", ["core.md", "conformance.md"])
def test_a_listing_logs_a_refusal_once_for_each_member(page, caplog, monkeypatch, tmp_path):
    def receive_and_refuse(*arguments, receive=Replica.receive):
        receive(*arguments)
        raise DecodeError("a stranger")

    monkeypatch.setattr(Replica, "receive", receive_and_refuse)
    monkeypatch.setattr("tempfile.mkdtemp", lambda: str(tmp_path))
    monkeypatch.setattr("os.fsync", lambda _: None)
    exec(blocks(DOCS / "embed" / page)[0][1], {})

    assert ["a stranger" in message for message in caplog.messages] == [True] * 3


def test_no_example_or_page_suppresses_a_refusal():
    for path in (*EXAMPLES.parent.rglob("*.py"), *DOCS.rglob("*.md")):
        assert not re.search(r"suppress\([^)]*DecodeError", path.read_text("utf-8")), path
