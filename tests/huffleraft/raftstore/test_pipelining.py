"""Pipelined HTTP requests take effect and get their responses in order."""

from __future__ import annotations

import gc
import re
import warnings
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from huffleraft.node.http.limits import HttpSettings
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.connection import Connection
from huffleraft.node.http.server.memory_budget import MemoryBudgets
from huffleraft.node.http.server.parsers import HttptoolsParser
from huffleraft.node.http.sites import Sites
from tests.huffleraft.raftstore.stores import STABLE, stores

pytestmark = pytest.mark.anyio

WRITES = 40


def request(method: str, target: str, body: bytes = b"", *lines: str) -> bytes:
    head = [
        f"{method} /v1/{target} HTTP/1.1",
        "Host: localhost",
        f"Content-Length: {len(body)}",
        *lines,
    ]
    return "\r\n".join([*head, "", ""]).encode() + body


async def send_pipelined(store: RaftStore, requests: list[bytes]) -> list[tuple[int, bytes]]:
    """Send all *requests* at once, and return the status and body of each response.

    The last request must close the connection.
    """
    host, _, port = str(store.advertised).rpartition(":")
    received = b""
    async with await anyio.connect_tcp(host, int(port)) as stream:
        await stream.send(b"".join(requests))
        with anyio.fail_after(20):
            async for piece in stream:
                received += piece
    responses = []
    while received:
        head, _, received = received.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)content-length: (\d+)", head)
        size = int(length[1]) if length else 0
        responses.append((int(head.split()[1]), received[:size]))
        received = received[size:]
    return responses


@pytest.mark.long
@pytest.mark.parametrize("role", ["leader", "follower"])
async def test_pipelined_writes_take_effect_in_order(
    tmp_path: Path, role: str, anyio_backend: str
) -> None:
    async with stores(tmp_path, settings=STABLE) as cluster:
        leader = await cluster.leader()
        node = leader if role == "leader" else (await cluster.followers())[0]
        before = leader.server.disk.issued

        responses = await send_pipelined(
            node,
            [
                *(request("PUT", "kv/a?leader=forward", b"%d" % n) for n in range(WRITES)),
                request("GET", "kv/a"),
                request("PUT", "kv/a?leader=forward", b"", 'If-Match: "1"'),
                request("DELETE", "kv/a?leader=forward"),
                request("GET", "kv/a", b"", "Connection: close"),
            ],
        )

        assert [status for status, _ in responses] == [200] * WRITES + [200, 412, 204, 404]
        versions = [int(re.findall(rb'"version":(\d+)', body)[0]) for _, body in responses[:WRITES]]
        assert versions == list(range(1, WRITES + 1))
        assert responses[WRITES][1] == b"%d" % (WRITES - 1)
        assert leader.server.disk.issued - before < WRITES, "they share writes of the log"


@pytest.mark.long
@pytest.mark.parametrize("size", [10, 2_000, 100_000])
async def test_pipelined_reads_share_a_read_round(tmp_path: Path, size: int) -> None:
    values = [bytes([number]) * size for number in range(16)]
    async with stores(tmp_path, settings=STABLE) as cluster:
        leader = await cluster.leader()
        for number, value in enumerate(values):
            await leader.set(str(number), value)
        before = leader.server.role.reads.begun

        reads = [request("GET", f"kv/{number}") for number in range(len(values))]
        responses = await send_pipelined(
            leader, [*reads, request("DELETE", "kv/15", b"", "Connection: close")]
        )

        assert responses == [*((200, value) for value in values), (204, b"")]
        assert leader.server.role.reads.begun - before <= 2


@pytest.mark.long
async def test_a_refusal_among_pipelined_writes_keeps_its_position(tmp_path: Path) -> None:
    async with stores(tmp_path, settings=STABLE) as cluster:
        responses = await send_pipelined(
            await cluster.leader(),
            [
                request("PUT", "kv/a", b"1"),
                request("PUT", "kv/%zz"),
                request("DELETE", "kv/a"),
                request("PUT", "kv/a", b"2", "If-None-Match: *"),
                request("PUT", "kv/a?colour=red", b"3"),
                request("PUT", "kv/a", b"4", "If-None-Match: *"),
                request("GET", "kv/a", b"", "Connection: close"),
            ],
        )

        assert [status for status, _ in responses] == [200, 400, 204, 200, 400, 412, 200]
        assert responses[-1][1] == b"2"


class BrokenStream:
    """The stream of a client that has disconnected."""

    async def send(self, _: bytes) -> None:
        raise anyio.BrokenResourceError


@pytest.mark.long
async def test_the_reads_of_a_disconnected_client_leave_nothing_behind(tmp_path: Path) -> None:
    async with stores(tmp_path, settings=STABLE) as cluster:
        leader, settings = await cluster.leader(), HttpSettings()
        await leader.set("a", bytes(100_000))
        budgets = MemoryBudgets(settings)
        connection = Connection(
            BrokenStream(),
            router=Router(leader.local_api),
            settings=settings,
            budgets=budgets,
            make_parser=HttptoolsParser,
            sites=Sites(()),
        )

        with warnings.catch_warnings(record=True, action="always") as never_awaited:
            await connection.serve_http(request("GET", "kv/a") * 5)
            gc.collect()

        assert not never_awaited
        assert budgets.responses.used == 0
