"""The manual's commands, and the endings of a program, keep their promises under load."""

import logging
import re
import shutil
import signal
from contextlib import nullcontext

import pytest

from huffleraft import RaftStore, SyncClient
from huffleraft.client import Patience
from tests.end_to_end.maintenance.leader import SETTINGS
from tests.end_to_end.maintenance.load import under_load
from tests.project.test_docs import DOCS, Reader, blocks
from tests.support.processes import Running

pytestmark = [
    pytest.mark.full,
    pytest.mark.timeout(600),
    pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed"),
]

GRACEFUL = ("return", "exit", "exception", "task-cancel")


def block(page, words):
    """Return the first block of commands on an operator's *page* that contains *words*."""
    return next(text for _, text in blocks(DOCS / "operate" / page) if words in text)


def warnings_of(node):
    return [line for line in node.err if re.search(r"\b(WARN|ERROR|CRIT)", line, re.IGNORECASE)]


@pytest.fixture
def reader(tmp_path):
    """A reader who has started the manual's three nodes."""
    with Reader(tmp_path) as reader:
        reader.environment["HUFFLERAFT_ELECTION_MS"] = "3000-4000"
        reader.environment["HUFFLERAFT_HEARTBEAT_MS"] = "300"
        reader.types("sh", block("cluster.md", "HUFFLERAFT_BOOTSTRAP="))
        yield reader


@pytest.fixture
def client(reader):
    with SyncClient(reader.addresses, patience=Patience(total=60)) as client:
        yield client


@pytest.fixture
def embedded(reader, tmp_path):
    """A blocking node that stays. As a learner, it forwards every write."""
    options = {"join": reader.addresses[0], "learner": True, "settings": SETTINGS}
    with RaftStore.open(
        tmp_path / "embedded", node_id="embedded", listen="127.0.0.1:0", create=True, **options
    ) as store:
        store.joined()
        yield store


def test_the_commands_of_the_manual_fail_no_call(reader, client, embedded, caplog):
    def follow(page, *wanted):
        for words in wanted:
            reader.types("sh", block(page, words))

    def on_node(number, text):
        return text.replace("n3", f"n{number}").replace("7203", f"720{number}")

    def make_leader(node):
        reader.types("sh", block("cluster.md", "cluster transfer").replace("n2", node))

    first = list(reader.nodes.values())
    with under_load(client, "client"), under_load(embedded, "embedded"):
        follow("cluster.md", "--id n4", "cluster join", "cluster remove", "cluster snapshot")
        for number in (1, 2, 3):
            make_leader(f"n{number}")
            for words in ("--id n3", "readyz"):
                reader.types("sh", on_node(number, block("upgrading.md", words)))
        follow("upgrading.md", "cluster upgrade")
        follow("recovery.md", "cluster backup")
        make_leader("n3")
        remove, move = block("recovery.md", "cluster remove n3").splitlines()
        reader.types("sh", remove)
        for removed in (reader.nodes.pop("n3"), reader.nodes.pop("n4")):
            assert (removed.end(), len(warnings_of(removed))) == (19, 1), removed.report()
        reader.types("sh", move)
        follow("recovery.md", "--id n5", "cluster join")
        reader.types("sh", "huffleraft cluster promote embedded")
        reader.types("sh", "huffleraft cluster verify")

    assert [line for node in (*first, *reader.nodes.values()) for line in warnings_of(node)] == []
    assert [one.message for one in caplog.records if one.levelno >= logging.WARNING] == []


@pytest.mark.parametrize(
    "endings",
    [
        pytest.param(("kill", "scope-cancel", "exit", "return"), id="one of each row"),
        pytest.param(
            ("second-ctrl-c", "abandoned-loop", "end-of-run", "trio-scope-cancel", *GRACEFUL[2:]),
            id="the others",
        ),
    ],
)
def test_a_leader_ends_as_the_table_of_endings_says(endings, reader, client, embedded):
    arguments = (reader.directory / "app", reader.addresses[3], reader.addresses[0])
    module = ("-m", "tests.end_to_end.maintenance.leader")
    with under_load(client, "client"):  # its sessions make every write safe to repeat
        for starts, ending in enumerate(endings, 1):
            is_graceful = ending in GRACEFUL
            with (
                under_load(embedded, ending) if is_graceful else nullcontext(),
                Running(*arguments, ending, module=module) as program,
            ):
                code = program.end(within=120)
            assert code == (-signal.SIGKILL if ending == "kill" else 0), program.report()
            assert program.out == [str(starts), *["handed over"] * is_graceful], program.report()
