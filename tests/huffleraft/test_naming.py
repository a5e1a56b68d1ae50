"""An endpoint is read the same way wherever it is written, or refused in one sentence."""

import asyncio
import subprocess
from collections.abc import Callable

import pytest

from huffleraft.cli.common.options import parse_addresses
from huffleraft.client.state import parse_endpoints
from jepsen_lite.targets.huffleraft.clients.connection import Connection, NoConnection
from tests.support.processes import run_for_text

READERS = [lambda text: parse_endpoints(text)[0], lambda text: parse_addresses(text).each[0]]


@pytest.mark.parametrize("read", READERS, ids=["client", "--endpoints"])
@pytest.mark.parametrize(
    "text, endpoint",
    [
        ("n1:7201", "n1:7201"),
        (" n1.example.:7201 ", "n1.example.:7201"),
        ("http://n1:7201", "n1:7201"),
        ("HTTP://127.0.0.1:7201/", "127.0.0.1:7201"),
        ("127.0.0.1:65535/", "127.0.0.1:65535"),
        ("http://[::1]:7201", "[::1]:7201"),
        ("[fe80::1%eth0]:7201", "[fe80::1%eth0]:7201"),
        ("http://[fe80::1%25eth0]:7201/", "[fe80::1%eth0]:7201"),
    ],
)
def test_an_endpoint_may_be_written_as_a_url(
    read: Callable[[str], str], text: str, endpoint: str
) -> None:
    assert read(text) == endpoint


@pytest.mark.parametrize("read", READERS, ids=["client", "--endpoints"])
@pytest.mark.parametrize(
    "text, words",
    [
        ("127.0.0.1:72010", "with a port from 0 to 65535"),
        ("127.0.0.1:72737", "with a port from 0 to 65535"),
        ("127.0.0.1:-1", "with a port from 0 to 65535"),
        ("127.0.0.1:0", "port 0 is not valid here"),
        ("https://127.0.0.1:7201", "enable TLS with a CA"),
        ("ftp://127.0.0.1:7201", "expected HOST:PORT, or http://HOST:PORT"),
        ("http://127.0.0.1:7201/v1", "is not an address"),
        ("http://me@127.0.0.1:7201", "is not an address"),
        ("http://127.0.0.1", "is not an address"),
        ("::1:7201", "must be in brackets"),
        ("n1", "expected HOST:PORT"),
        (":7201", "expected HOST:PORT"),
        ("n1:x", "expected HOST:PORT"),
        ("n1:1,,n2:2", "'' is not an address: expected HOST:PORT"),
        ("a..b:7201", "is not an address"),
        ("a" * 64 + ":7201", "is not an address"),
    ],
)
def test_what_is_no_endpoint_is_refused_in_one_sentence(
    read: Callable[[str], str], text: str, words: str
) -> None:
    with pytest.raises(ValueError, match=words):
        read(text)


def test_the_harness_reaches_no_other_port_either() -> None:
    with pytest.raises(NoConnection, match="is not an address"):
        asyncio.run(Connection.open("127.0.0.1:72737"))


@pytest.mark.long
@pytest.mark.parametrize(
    "command",
    [
        ("kv", "get", "k", "--endpoints"),
        ("cluster", "status", "--endpoints"),
        ("cluster", "join"),
        ("serve", "--data-dir", "nowhere", "--listen"),
        ("serve", "--data-dir", "nowhere", "--join"),
        ("serve", "--data-dir", "nowhere", "--bootstrap"),
    ],
)
def test_a_port_that_is_none_is_a_usage_error_of_every_command(command: tuple[str, ...]) -> None:
    value = ("n1=" if command[-1] == "--bootstrap" else "") + "127.0.0.1:72737"
    run: subprocess.CompletedProcess[str] = run_for_text(*command, value)
    assert run.returncode == 2
    assert "'127.0.0.1:72737' is not an address: expected HOST:PORT with a port" in run.stderr
