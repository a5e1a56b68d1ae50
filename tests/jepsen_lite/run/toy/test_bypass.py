"""A run must not pass if some traffic between its nodes bypasses the proxy."""

import os
import re
import socket
import sys
from contextlib import ExitStack, closing
from dataclasses import replace

import pytest

from jepsen_lite import Verdict, run_target
from jepsen_lite.machine.proxy.bypass import find_bypasses
from jepsen_lite.machine.proxy.commands import Bypass
from jepsen_lite.machine.proxy.sock_diag import SocketTable
from tests.jepsen_lite.run.toy import targets

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")


def bypasses_among(**nodes):
    owners = {os.fstat(one.fileno()).st_ino: node for node, own in nodes.items() for one in own}
    with closing(SocketTable()) as table:
        sockets = [one for one in table.open_sockets() if one.inode in owners]
    return set(find_bypasses(sockets, owners))


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
@pytest.mark.parametrize("dialed", ["127.0.0.1", "::ffff:127.0.0.1"])
def test_only_a_caller_of_another_node_is_a_bypass(kind, dialed):
    with ExitStack() as stack:
        server = stack.enter_context(socket.socket(socket.AF_INET, kind))
        server.bind(("127.0.0.1", 0))
        port, is_udp = server.getsockname()[1], kind == socket.SOCK_DGRAM
        if not is_udp:
            server.listen()
        try:
            family = socket.AF_INET6 if ":" in dialed else socket.AF_INET
            caller = stack.enter_context(socket.socket(family, kind))
        except OSError:
            pytest.skip("the kernel has no IPv6")
        caller.connect((dialed, port))
        bound = {Bypass(None, "n1", port, is_udp=True)} if is_udp else set()

        assert bypasses_among(n1=[server], n2=[caller]) == {
            Bypass("n2", "n1", port, is_udp),
            *bound,
        }
        assert bypasses_among(n1=[server, caller]) == bound
        assert bypasses_among(n1=[server]) == bound  # the caller is a client
        assert bypasses_among(n2=[caller]) == set()  # the server is the proxy


PEER = """
import socket, sys, time
how, host, port = sys.argv[1:]
if how == "udp":
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind((host, int(port)))
    time.sleep(3600)
while True:
    try:
        with socket.create_connection((host, int(port))) as peer:
            while peer.send(b"\\n") and peer.recv(65536) and how == "long":
                time.sleep(0.05)
            time.sleep(0.1)  # This is how short a connection is. They repeat until one is seen.
    except OSError:
        pass
    time.sleep(0.02)
"""


class Star(targets.Toy):
    """The other nodes talk to n1 through the proxy. Clients dial the listen ports."""

    failover_seconds = 1  # No wait can tell which node such clients use.
    nodes = 3
    faults = ("isolate",)

    def __init__(self, leak=""):
        super().__init__()
        self.leak = leak

    def commands(self, me, nodes):
        peers = [("long", nodes[0].public["client"])] if me.index else []
        if me.index == 1 and self.leak:
            peers.append((self.leak, nodes[1 if self.leak == "udp" else 2].listen["client"]))
        python = [sys.executable, "-IS", "-c", PEER]
        return super().commands(me, nodes) + [[*python, how, me.host, port] for how, port in peers]

    def client(self, node):
        return targets.Client(replace(node, public=node.listen))


@pytest.mark.long
@pytest.mark.parametrize(
    "leak, reason",
    [
        ("short", r"n2 bypassed the proxy and connected to n3 on port \d+.*public\['client'\]"),
        ("udp", r"n2 receives it on UDP port \d+.*--network namespaces"),
    ],
)
def test_a_bypass_stops_the_run_and_makes_it_unknown(tmp_path, leak, reason):
    result = run_target(Star(leak), time_limit=3600, rate=10, runs=tmp_path)

    assert result.verdict is Verdict.UNKNOWN
    [gap] = result.check("faults").gaps
    assert gap.reason in result.headline
    assert re.search(reason, f"{gap.reason}; {gap.remedy}")


@pytest.mark.full
def test_silent_links_and_clients_of_listen_ports_are_no_bypass(tmp_path):
    result = run_target(Star(), time_limit=1, runs=tmp_path)

    assert "leak" not in result.check("faults").message
