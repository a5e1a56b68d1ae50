"""No address crashes an example or holds up its loop."""

import runpy
import socket
import sys
from contextlib import suppress
from itertools import repeat
from threading import Condition, Event, current_thread

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft import core
from huffleraft.driver import DiskImage, encode_image
from huffleraft.journal_file import JournalFile
from tests.end_to_end.embeddings.cluster import EXAMPLES, NAMES, Cluster, Process

pytestmark = pytest.mark.long

INVALID = [
    *("", ":", "127.0.0.1", "127.0.0.1:", ":1", "127.0.0.1:http", "127.0.0.1:-1", "127.0.0.1:²"),
    *("127.0.0.1:65536", "127.0.0.1:" + "9" * 5000, "127.0.0.1:1:2", "127.0.0.1\0:1", "::1:1"),
    *("[::1]", "[::1:1", "[::1%\0]:1", "[not:ipv6]:1", "a..b:1", "a" * 64 + ":1"),
    *("a." * 200 + ":1", "é b:1", "127.0.0.1:1\n"),
]
WITHOUT_NAME_SERVER = """
import os, runpy, socket, sys
def getaddrinfo(host, *arguments, real=socket.getaddrinfo, **options):
    if host not in ("127.0.0.1", "::1", "localhost"):
        raise socket.gaierror(socket.EAI_NONAME, "unknown name")
    return real("127.0.0.1" if host == "localhost" else host, *arguments, **options)
socket.getaddrinfo = getaddrinfo
del sys.argv[0]
sys.path.insert(0, os.path.dirname(sys.argv[0]))
runpy.run_path(sys.argv[0], run_name="__main__")
"""


def load():
    return runpy.run_path(str(EXAMPLES / "addresses.py"))


parse = load()["parse"]


@pytest.mark.parametrize("address", INVALID, ids=range(len(INVALID)))
def test_an_invalid_address_is_refused_and_unreachable(address):
    with pytest.raises(ValueError, match="HOST:PORT"):
        parse(address)
    with pytest.raises(OSError, match="HOST:PORT"):
        load()["resolve"](address)


def test_valid_addresses_are_split():
    assert parse("127.0.0.1:7301") == ("127.0.0.1", 7301)
    assert parse("[::1]:65535") == ("::1", 65535)
    assert parse("node_1.example:1") == ("node_1.example", 1)


@given(st.text("a1.:[]%-\0é \ud800", max_size=12), st.integers(-1, 70_000))
def test_an_accepted_address_is_one_that_sockets_accept(host, port):
    with suppress(ValueError):
        parsed, number = parse(f"{host}:{port}")
        assert (parsed.isascii(), parsed.isprintable(), 0 <= number < 65536) == (True, True, True)


def test_a_slow_name_server_is_asked_once_and_does_not_block_the_sender(monkeypatch):
    resolve, is_asked, may_respond, threads = load()["resolve"], Event(), Event(), []

    def getaddrinfo(*_, **__):
        threads.append(current_thread())
        is_asked.set()
        may_respond.wait()
        return [
            (socket.AF_INET6, 0, 0, "", ("::1", 0)),
            (socket.AF_INET, 0, 0, "", ("127.0.0.1", 0)),
        ]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    for _ in range(3):
        with pytest.raises(OSError, match="not been resolved"):
            resolve("peer.invalid:1")
    is_asked.wait()
    may_respond.set()
    threads[0].join()

    assert (resolve("peer.invalid:1"), len(threads)) == (("127.0.0.1", 1), 1)


def start(example, directory, *options):
    command = [sys.executable, "-c", WITHOUT_NAME_SERVER, EXAMPLES / "run.py", example, "n1"]
    return [*command, directory, *options]


@pytest.mark.full
@pytest.mark.parametrize("example", NAMES)
def test_a_leader_commits_whatever_addresses_its_log_holds(example, tmp_path):
    if example in {"twisted", "gevent"}:
        pytest.importorskip(example)
    cluster = Cluster(tmp_path, example)
    own, port = cluster.addresses["n1"], cluster.addresses["n2"].split(":")[1]
    others = [*INVALID, "127.0.0.1:0", f"[::1]:{port}", f"localhost:{port}", f"peer.invalid:{port}"]
    learners = {f"learner-{number}": address for number, address in enumerate(others)}
    first = core.Entry(1, 1, core.Configuration.of({"n1": own}, learners))
    image = DiskImage("n1", vote=core.Vote(1), log=core.Log(entries=[first]))
    with JournalFile(tmp_path / "n1" / "journal") as journal:
        journal.write(encode_image(image), replaces=True)

    with cluster.alone(start(example, tmp_path, f"--members=n1={own}")):
        cluster.commit(20)
        if example == "tcp":
            cluster.retry(repeat("/add n9 a..b:1"), "invalid command")
        cluster.stop("n1")


@pytest.mark.full
@pytest.mark.parametrize("address", ["n1", "n1=127.0.0.1", "n1=a..b:1", "n1=peer.invalid:1"])
def test_an_unusable_address_on_the_command_line_is_reported(address, tmp_path):
    process = Process(start("tcp", tmp_path, f"--members={address}"), Condition())

    assert process.wait() in {1, 2}
    assert "HOST:PORT" in process.lines[-1] or "unknown name" in process.lines[-1]
    assert not any("Traceback" in line for line in process.lines)
