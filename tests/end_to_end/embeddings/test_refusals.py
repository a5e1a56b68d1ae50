"""The examples log each reason for which they refuse packets, without flooding the log."""

import ast
import re
import runpy
import textwrap
import time

import pytest

from huffleraft.driver import DecodeError, Replica, now
from tests.end_to_end.embeddings.cluster import EXAMPLES
from tests.project.test_docs import DOCS, blocks

pytestmark = pytest.mark.long

MEMBERS = {"n1": "a", "n2": "b"}

PYTHON_LISTING = re.compile(r"```py(?:thon)?\n(.*?)```", re.DOTALL)

LOGGING_FUNCTIONS = {"log_refusal", "warn_once"}
"""The functions with which the examples and the pages log a refusal."""


@pytest.fixture
def refusals():
    return runpy.run_path(str(EXAMPLES / "refusals.py"))


def packet_of_another_cluster():
    stranger = Replica("n2", b"", 0, members=MEMBERS, cluster="other")
    stranger.written(stranger.next_write(), 0)
    return next(stranger.outgoing())[1]


def test_each_reason_is_logged_once_a_minute(refusals, caplog, monkeypatch):
    replica, packet = Replica("n1", b"", now(), members=MEMBERS), packet_of_another_cluster()
    # The prefixes of the packet, which include the whole, are refused for three reasons.
    reasons = ["in the middle of a frame's header", "expected one frame", "of cluster 'other'"]

    def log_of_all_prefixes(*, seconds):
        caplog.clear()
        with monkeypatch.context() as patch:
            patch.setattr(time, "monotonic", lambda: seconds)
            for size in range(1, len(packet) + 1):
                refusals["receive"](replica, packet[:size])
        return list(caplog.messages)

    first = log_of_all_prefixes(seconds=0)

    assert len(first) == len(reasons)
    assert all(reason in message for reason, message in zip(reasons, first, strict=True))
    assert log_of_all_prefixes(seconds=59) == []
    assert log_of_all_prefixes(seconds=60) == first


def test_an_empty_packet_is_not_a_refusal(refusals, caplog):
    refusals["receive"](Replica("n1", b"", now(), members=MEMBERS), b"")

    assert caplog.messages == []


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
    listing = {}
    exec(blocks(DOCS / "embed" / page)[0][1], listing)

    assert sorted(caplog.messages) == [
        f"{address} refused a packet: a stranger" for address in sorted(listing["replicas"])
    ]


def name_of(node):
    """Return the last name of an expression such as `DecodeError` or `driver.DecodeError`."""
    return getattr(node, "id", None) or getattr(node, "attr", None)


def names_in(node):
    return {name_of(part) for part in ast.walk(node)}


def lines_that_drop_a_refusal(source):
    """Yield each line that catches `DecodeError` by name, but neither logs nor raises it."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Call(function) if name_of(function) == "suppress":
                if "DecodeError" in names_in(node):
                    yield node.lineno
            case ast.ExceptHandler(caught) if caught and "DecodeError" in names_in(caught):
                if not any(passes_on(statement, node.name) for statement in node.body):
                    yield node.lineno


def passes_on(statement, error):
    """Return whether *statement* raises, or logs the variable with the name *error*."""
    match statement:
        case ast.Expr(ast.Call(function)) if error and name_of(function) in LOGGING_FUNCTIONS:
            return error in names_in(statement)
    return isinstance(statement, ast.Raise)


@pytest.mark.parametrize(
    "source",
    [
        "with suppress(OSError, DecodeError): receive()",
        "with contextlib.suppress(driver.DecodeError): receive()",
        "try: receive()\nexcept DecodeError: pass",
        "try: receive()\nexcept (OSError, driver.DecodeError) as error: count(error)",
        "try: receive()\nexcept DecodeError as error: warn_once('no reason')",
    ],
)
def test_code_that_drops_a_refusal_is_noticed(source):
    assert list(lines_that_drop_a_refusal(source))


def test_each_example_and_listing_that_catches_a_refusal_by_name_logs_or_raises_it():
    """This only reads the code. It misses a handler for a base class, such as `Exception`."""
    sources = [(path, path.read_text("utf-8")) for path in EXAMPLES.parent.rglob("*.py")]
    for page in DOCS.rglob("*.md"):
        listings = PYTHON_LISTING.findall(page.read_text("utf-8"))
        sources += [(page, textwrap.dedent(listing)) for listing in listings]
    relevant = [(path, source) for path, source in sources if "DecodeError" in source]

    assert {path.suffix for path, _ in relevant} == {".py", ".md"}
    for path, source in relevant:
        assert list(lines_that_drop_a_refusal(source)) == [], path
