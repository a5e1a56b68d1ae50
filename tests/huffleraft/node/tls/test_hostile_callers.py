"""Under a flood of untrusted callers, the leader stays, and trusted callers can still connect.

The stage `hostile` runs this, and reports what became of the calls.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import pytest

from huffleraft import SyncClient
from huffleraft.client import Patience
from huffleraft.node.http.access_file import Role, create_token
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.runtime.attack import Resources
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.hostile_callers import HostileCallers
from tests.support.nodes import knows_a_leader, make_layout, stop
from tests.support.processes import TIMEOUT, Running
from tests.support.seed import SEED, seed_on_failure

CALLS = 600
AT_ONCE = 500
"""Callers that one node has at the same time."""

LINES_MAX = 300

GROWTH_MAX = 96 << 20
"""Bytes that a node may grow by, at its highest: so many handshakes at once take half of it."""

DESCRIPTORS_MAX = 20
"""The extra descriptors for two new connections, a client, and a larger log."""

PATIENT = ("--heartbeat-ms", "200", "--election-ms", "2000-4000")
"""For a machine that is busy with other tests, and with the callers."""


@pytest.mark.skipif(sys.platform != "linux", reason="the figures are those of /proc")
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
@pytest.mark.full
@pytest.mark.timeout(1_800)
def test_the_leader_stays_and_others_get_in_while_strangers_call(
    backend: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    again = ".ci/run hostile"
    token = tmp_path / "token"
    token.write_text(create_token(tmp_path / "access.toml", "writer", Role.WRITE, ""))
    layout = make_layout(3, tmp_path)
    join = ("--join", ",".join(layout.addresses.values()))
    callers = HostileCallers(SEED)
    with seed_on_failure(again), ExitStack() as running:

        def start(name: str, address: str, *beginning: str) -> Running:
            files = certificates.node(name)
            return running.enter_context(
                Running(
                    *("serve", "--id", name, "--data-dir", tmp_path / name),
                    *("--listen", address, *beginning),
                    *("--tls-ca", files.authority, "--tls-cert", files.certificate),
                    *("--tls-key", files.key, "--access", tmp_path / "access.toml"),
                    *("--backend", backend, *PATIENT),
                )
            )

        nodes = {
            name: start(name, address, "--bootstrap", layout.bootstrap)
            for name, address in layout.addresses.items()
        }
        for node in nodes.values():
            node.line(knows_a_leader)
        resources = {name: Resources(node.process.pid) for name, node in nodes.items()}

        nodes["n4"] = start("n4", "127.0.0.1:0", *join)
        terms = asyncio.run(served_beside(callers, list(layout.addresses.values()), token))
        nodes["n5"] = start("n5", "127.0.0.1:0", *join)
        for newcomer in ("n4", "n5"):
            nodes[newcomer].line(knows_a_leader)

        growth = {name: one.growth >> 10 for name, one in resources.items()}
        with capsys.disabled():
            print(  # noqa: T201  # what the run is for
                f"\n{CALLS} strangers called nodes on {backend}, seed {SEED}:",
                callers.report(),
                f"writes beside them, by term: {dict(terms)}",
                f"the nodes grew at most by so many KiB: {growth}",
                sep="\n",
            )
        assert len(terms) == 1, f"another leader was elected: {terms}"
        assert max(growth.values()) < GROWTH_MAX >> 10, growth
        for name, one in resources.items():
            assert one.left_behind()[0] < DESCRIPTORS_MAX, f"{name} keeps callers' connections"
        for node in nodes.values():
            stop(node)
            assert "internal error" not in node.report()
            assert len(node.err) < LINES_MAX, "the log grows with each caller"


async def served_beside(
    callers: HostileCallers, addresses: list[str], token: Path
) -> Counter[int | None]:
    """How many writes were acknowledged, by term, while so many strangers called."""
    terms: Counter[int | None] = Counter()
    trusted = TlsFiles(certificates.node().authority)
    done = threading.Event()

    def write() -> None:
        while not done.is_set():  # each client must connect again
            patience = Patience(total=TIMEOUT)
            with SyncClient(addresses, patience=patience, tls=trusted, token=token) as client:
                for _ in range(5):
                    written = client.set("k", b"v")
                    terms[written.attempts[-1].term] += 1

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(asyncio.to_thread(write))
        try:
            for number, begin in enumerate(range(0, CALLS, AT_ONCE)):
                before = terms.total()
                await callers.call(addresses[number % len(addresses)], min(AT_ONCE, CALLS - begin))
                assert terms.total() > before, "no write was acknowledged beside the callers"
        finally:
            done.set()
    return terms
