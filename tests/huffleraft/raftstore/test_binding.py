"""A node can listen on any address of this machine, whichever other addresses it has."""

import errno
import os
import socket

import pytest

from huffleraft import RaftStore
from huffleraft.errors import ConfigurationInvalid, PortInUse
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.system.binding import bind
from tests.huffleraft.node.store.test_fork_safety import forked
from tests.support.namespaces import run_in_namespaces

LISTEN = """
import subprocess, sys
from huffleraft.system.binding import bind, bound_address
for other, itself in zip(sys.argv[1::2], sys.argv[2::2]):
    at_once = ("nodad",) if ":" in other else ()  # IPv6 looks for duplicates first
    subprocess.run(("ip", "addr", "add", other, "dev", "lo", *at_once), check=True)
    for address in ("127.0.0.1:7201", "[::1]:7201", itself):
        with bind(address) as listening:
            print(bound_address(listening))
    subprocess.run(("ip", "addr", "del", other, "dev", "lo"), check=True)
"""


@pytest.mark.long
def test_a_node_can_listen_on_loopback_when_all_other_addresses_are_of_one_ip_family() -> None:
    """The test runs in its own network namespace, with one more address on loopback."""
    others = {"fe80::1/64": "[fe80::1%lo]:7201", "192.0.2.5/24": "192.0.2.5:7201"}
    words = (word for pair in others.items() for word in pair)
    printed = run_in_namespaces("-c", LISTEN, *words)
    expected = [
        line for itself in others.values() for line in ("127.0.0.1:7201", "[::1]:7201", itself)
    ]
    assert printed.split() == expected


def test_a_name_whose_port_is_taken_on_one_of_its_addresses_is_in_use() -> None:
    with bind("localhost:0") as listening, pytest.raises(PortInUse):
        bind(f"localhost:{listening.getsockname()[1]}")


def test_an_unknown_host_name_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def unknown(*_: object, **__: object) -> None:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    with pytest.raises(ConfigurationInvalid, match="cannot listen on n1:7201: Name or") as raised:
        bind("n1:7201")
    assert raised.value.exit_code == 27


@pytest.mark.parametrize(
    "number, code", [(errno.EADDRNOTAVAIL, 27), (errno.ENODEV, 27), (errno.EACCES, 16)]
)
def test_only_a_forbidden_port_is_a_permanent_failure(number, code, monkeypatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(socket.socket, "bind", fail)
    with pytest.raises(ConfigurationInvalid) as raised:
        bind("127.0.0.1:0")
    assert raised.value.exit_code == code


def test_a_forked_child_keeps_neither_the_port_nor_a_connection() -> None:
    resume, done = os.pipe()
    has_begun, begun = os.pipe()

    def wait_for_parent() -> None:
        os.close(done)
        os.write(begun, b"x")
        os.read(resume, 1)

    with socket.socket() as client:
        with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            host, _, port = store.address.partition(":")
            client.connect((host, int(port)))
            client.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert client.recv(1_000).startswith(b"HTTP/1.1 200 OK")
            child = forked(wait_for_parent)
        try:
            os.close(begun)
            assert os.read(has_begun, 1)  # until then it may still be closing what it inherited
            client.settimeout(20)
            assert client.recv(1) == b""
            bind(f"{host}:{port}").close()
        finally:
            os.close(done)
            os.waitpid(child, 0)
            os.close(resume)
            os.close(has_begun)
