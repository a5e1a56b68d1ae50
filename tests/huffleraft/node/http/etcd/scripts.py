"""Scripts of requests to etcd's API, and a client that records the responses."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, TypeAlias

import anyio
import httpx2
from anyio.streams.buffered import BufferedByteReceiveStream

Document: TypeAlias = dict[str, Any]


def b(text: str | bytes) -> str:
    """Encode *text* in base64, as requests need it."""
    return b64encode(text.encode() if isinstance(text, str) else text).decode()


@dataclass
class Messages:
    """A streaming response, in which each chunk is exactly one message."""

    stream: BufferedByteReceiveStream

    async def next(self) -> Document:
        size = int(await self.stream.receive_until(b"\r\n", 10), 16)
        message: Document = json.loads(await self.stream.receive_exactly(size))
        assert await self.stream.receive_exactly(2) == b"\r\n"
        return message


@dataclass
class Recorder:
    """Sends requests to one server, and records them with their responses."""

    http: httpx2.AsyncClient
    root: str = "/v3"
    requests: list[str] = field(default_factory=list)
    responses: list[tuple[str, int, Document]] = field(default_factory=list)

    async def __call__(self, path: str, **body: Any) -> Document:
        response = await self.http.post(f"{self.root}/{path}", content=json.dumps(body))
        document: Document = response.json()
        self.record(path, json.dumps(body), response.status_code, document)
        return document

    def record(self, path: str, body: str, status: int, document: Document) -> None:
        self.requests.append(body)
        self.responses.append((path, status, document))

    @asynccontextmanager
    async def streaming(self, *requests: Document, headers: str = "") -> AsyncIterator[Messages]:
        """Send *requests* to the watch route in one body, and yield the stream of messages."""
        body = "".join(map(json.dumps, requests))
        url = self.http.base_url
        async with await anyio.connect_tcp(url.host, url.port or 80) as stream:
            head = f"POST {self.root}/watch HTTP/1.1\r\nHost: localhost\r\n{headers}"
            await stream.send(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
            buffered = BufferedByteReceiveStream(stream)
            response_head = await buffered.receive_until(b"\r\n\r\n", 4_096)
            assert response_head.startswith(b"HTTP/1.1 200")
            assert b"Connection: close" not in response_head  # else Patroni cannot end the stream
            yield Messages(buffered)

    @asynccontextmanager
    async def watching(self, **create: Any) -> AsyncIterator[Messages]:
        """Start a watch, and yield its messages after the one that confirms its creation."""
        async with self.streaming({"create_request": create}) as messages:
            created = await messages.next()
            if "start_revision" in create:  # a follower may lag behind the latest revision
                del created["result"]["header"]["revision"]
            self.record("watch", json.dumps(create), 200, created)
            yield messages

    async def watch(self, until: str, **create: Any) -> None:
        """Record the events of a watch up to the key *until*, however they are batched."""
        events: list[Document] = []
        async with self.watching(**create) as messages:
            while not events or events[-1]["kv"]["key"] != b(until):
                events += (await messages.next())["result"].get("events", [])
        self.record("watch", json.dumps(create), 200, {"events": events})

    def normalized(self) -> list[tuple[str, int, Any]]:
        """Return all responses, with each revision replaced by the number of changes up to it."""
        changes = sorted({*_changes([document for _, _, document in self.responses])})

        def normal(name: str, value: Any) -> Any:
            match value:
                case {"header": _, **rest} if name.startswith("response_"):
                    return normal("", rest)  # huffleraft always fills in nested headers
                case dict():
                    return {key: normal(key, one) for key, one in value.items()}
                case list():
                    return [normal(name, one) for one in value]
            if name in {"cluster_id", "member_id", "raft_term"}:
                return int(value) > 0
            if name.endswith("revision"):
                return sum(one <= int(value) for one in changes)
            if name in {"ID", "lease"} and int(value) > 100:
                return "drawn"
            return value

        return [(path, status, normal("", document)) for path, status, document in self.responses]


def _changes(found: Any) -> Iterator[int]:
    """Yield the revisions in *found* at which a key changed."""
    if isinstance(found, list):
        for one in found:
            yield from _changes(one)
    elif isinstance(found, dict):
        if "mod_revision" in found:
            yield int(found["mod_revision"])
        for one in found.values():
            yield from _changes(one)


Script: TypeAlias = Callable[[Recorder], Awaitable[None]]
ALL = {"key": b("\0"), "range_end": b("\0")}


async def keys(ask: Recorder) -> None:
    for key, value in (("b", "2"), ("a", "3"), ("c", "1"), ("ä", ""), ("a", "4"), ("aa", "5")):
        await ask("kv/put", key=b(key), value=b(value))
        await ask("kv/range", key=b(key))
    await ask("kv/put", key=b("a"), value=b("6"), prev_kv=True)
    await ask("kv/put", key=b("new"), prev_kv=True)
    await ask("kv/put", key=b("a"), ignore_value=True)
    await ask("kv/put", key=b("a"), ignore_lease=True, value=b("7"))
    await ask("kv/put", key=b("none"), ignore_value=True)
    await ask("kv/put", key=b("a"), ignore_value=True, value=b("7"))
    await ask("kv/put", key=b("a"), ignore_lease=True, lease=7)
    await ask("kv/put")
    await ask("kv/range")
    await ask("kv/deleterange")
    await ask("kv/range", **ALL)
    await ask("kv/range", **ALL, serializable=True)
    await ask("kv/deleterange", key=b("c"))
    await ask("kv/deleterange", key=b("c"))
    await ask("kv/range", key=b("c"))
    await ask("kv/deleterange", key=b("a"), range_end=b("b"), prev_kv=True)
    await ask("kv/range", **ALL)
    await ask("kv/deleterange", **ALL)
    await ask("kv/range", **ALL)


async def ranges(ask: Recorder) -> None:
    for key, value in zip("aebdc", "31524", strict=True):
        await ask("kv/put", key=b(f"/r/{key}"), value=b(value))
    await ask("kv/put", key=b("/r0"))
    await ask("kv/put", key=b("/r/a"), value=b("9"))
    prefix = {"key": b("/r/"), "range_end": b("/r0")}
    for order in ("NONE", "ASCEND", "DESCEND", 0, 1, 2):
        for target in ("KEY", "VERSION", "CREATE", "MOD", "VALUE", 3):
            if target != "VERSION":  # many keys have the same version, so their order is arbitrary
                await ask("kv/range", **prefix, sort_order=order, sort_target=target)
                await ask("kv/range", **prefix, sort_order=order, sort_target=target, limit=2)
    for limit in ("1", 4, 5, 6, 0, -1):
        await ask("kv/range", **prefix, limit=limit)
        await ask("kv/range", **prefix, limit=limit, keys_only=True)
        await ask("kv/range", **prefix, limit=limit, count_only=True)
    await ask("kv/range", **prefix, keys_only=True, sort_target="VALUE")
    third = (await ask("kv/range", key=b("/r/b")))["kvs"][0]["mod_revision"]
    for bound in ("min_mod", "max_mod", "min_create", "max_create"):
        await ask("kv/range", **prefix, **{f"{bound}_revision": third})
    await ask("kv/range", key=b("/r/c"), rangeEnd=b("/r/e"), keysOnly=True, unknown=[])
    await ask("kv/range", key=b("/r/c"), range_end=b("\0"))
    await ask("kv/range", key=b("/r/c"), range_end=b("/r/a"))
    await ask("kv/range", key=b("/r/c"), range_end=b("/r/c"))
    await ask("kv/range", key=b("/r/"), range_end=b(b"/r/\xff"))
    await ask("kv/range", key=b(b"\xff"), range_end=b("\0"))
    await ask("kv/range", key=b("/r/a"), range_end=b(b"\xff\xff"))
    now = (await ask("kv/range", **prefix))["header"]["revision"]
    await ask("kv/range", **prefix, revision=now)
    await ask("kv/range", **prefix, revision=int(now) + 1000)


async def transactions(ask: Recorder) -> None:
    put = {"request_put": {"key": b("k"), "value": b("1")}}
    read = {"request_range": {"key": b("k")}}
    delete = {"request_delete_range": {"key": b("k"), "prev_kv": True}}
    fresh = {"key": b("k"), "target": "CREATE", "result": "EQUAL", "create_revision": 0}
    await ask("kv/txn")
    await ask("kv/txn", compare=[fresh], success=[put], failure=[read])
    await ask("kv/txn", compare=[fresh], success=[put], failure=[read])
    last = (await ask("kv/range", key=b("k")))["kvs"][0]["mod_revision"]
    compares: list[Document] = [
        {"target": "MOD", "mod_revision": last},
        {"target": "MOD", "modRevision": int(last)},
        {"target": 2, "result": 3, "mod_revision": last},
        {"target": "VALUE", "value": b("1")},
        {"target": "VALUE", "value": b("0"), "result": "GREATER"},
        {"target": "VALUE", "value": b("0"), "result": "LESS"},
        {"target": "VERSION", "version": "1"},
        {"target": "LEASE", "lease": "0"},
        {"version": 1, "result": 2},
    ]
    for compare in compares:
        await ask("kv/txn", compare=[{"key": b("k"), **compare}], success=[read])
        await ask("kv/txn", compare=[{"key": b("none"), **compare}], success=[read])
        every = {"key": b("a"), "range_end": b("z"), **compare}
        await ask("kv/txn", compare=[every], success=[read])
    again = {"request_put": {"key": b("k"), "value": b("2"), "prev_kv": True}}
    inside = {"request_txn": {"compare": [fresh], "success": [put], "failure": [read]}}
    await ask("kv/txn", success=[read, again, read, inside])
    await ask("kv/txn", success=[inside, read], failure=[put])
    await ask("kv/txn", success=[delete, read])
    await ask("kv/txn", success=[delete, read])
    await ask("kv/txn", compare=[fresh], failure=[put])
    await ask("kv/txn", success=[{"request_txn": {"compare": [fresh], "success": [put]}}, read])
    everything = {"request_delete_range": ALL}
    for steps in (
        [put, again],
        [put, delete],
        [delete, put],
        [everything, delete],
        [inside, put],
        [inside, inside],
        [{"request_txn": {"success": [put], "failure": [again]}}],
        [{"request_txn": {"success": [put, again]}}],
        [{}],
        [read] * 129,
        [{"request_put": {}}],
    ):
        await ask("kv/txn", success=steps)
        await ask("kv/txn", failure=steps)
    await ask("kv/txn", compare=[{}])
    await ask("kv/range", **ALL)


async def leases(ask: Recorder) -> None:
    await ask("lease/leases")
    for lease in (5, 6):
        await ask("lease/grant", TTL=60 * lease, ID=lease)
    await ask("lease/leases")
    await ask("lease/revoke", ID=5)
    await ask("kv/lease/leases")
    random_id = (await ask("lease/grant", TTL=60, ID=0))["ID"]
    await ask("lease/grant", TTL="60", ID="7")
    await ask("lease/grant", TTL=60, ID=7)
    await ask("lease/grant", TTL=0, ID=8)
    await ask("lease/grant", TTL=9_000_000_001)
    await ask("kv/put", key=b("k"), lease=7)
    await ask("kv/put", key=b("l"), lease=random_id)
    await ask("kv/put", key=b("k"), lease="77")
    await ask("kv/txn", success=[{"request_put": {"key": b("k"), "lease": 77}}])
    await ask("kv/txn", failure=[{"request_put": {"key": b("k"), "lease": 77}}])
    await ask("kv/put", key=b("k"), ignore_lease=True, value=b("1"))
    await ask("kv/range", **ALL)
    await ask("lease/timetolive", ID=70, keys=True)
    await ask("kv/lease/revoke", ID=7)
    await ask("lease/revoke", ID=7)
    await ask("kv/lease/timetolive", ID=7)
    await ask("lease/keepalive", ID=7)
    await ask("lease/keepalive", ID=random_id)
    await ask("kv/put", key=b("l"))
    await ask("kv/lease/revoke", ID=random_id)
    await ask("kv/range", **ALL)


async def watches(ask: Recorder) -> None:
    async with ask.watching(key=b("k"), range_end=b("l"), watch_id="7") as messages:
        await ask("kv/put", key=b("other"))
        several = [{"request_put": {"key": b(key)}} for key in ("k2", "other", "k1")]
        for path, body in (
            ("kv/put", {"key": b("k"), "value": b("1")}),
            ("kv/put", {"key": b("k"), "value": b("2")}),
            ("kv/txn", {"success": several}),
            ("kv/deleterange", {"key": b("k"), "range_end": b("l")}),
        ):
            await ask(path, **body)
            ask.record("message", "", 200, await messages.next())
    first = ask.responses[1][2]["header"]["revision"]
    await ask("kv/put", key=b("last"))
    for start in (first, int(first) + 1, 1):
        await ask.watch("last", key=b("k"), range_end=b("\0"), start_revision=start)
        for filters in (["NOPUT"], [1], ["NOPUT", "NODELETE"]):
            async with ask.watching(key=b("k"), start_revision=start, filters=filters):
                pass
    await ask.watch("last", key=b("k"), range_end=b("\0"), start_revision=1, filters=["NODELETE"])
    await ask.watch("last", range_end=b("\0"), start_revision=1)
    async with ask.watching(key=b("k"), start_revision=int(first) + 1000) as messages:
        await ask("kv/put", key=b("k"))


async def unusual_requests(ask: Recorder) -> None:
    ask.root = "/v3beta"
    await ask("lease/grant", ID=-5, TTL=60)
    put = await ask("kv/put", key=b("k"), value="dm\r\nFs\ndWU=", lease=-5)
    await ask("kv/range", key=b("k"), revision=-1)
    await ask("lease/leases")
    for lease in (-5, -6, 0):
        await ask("lease/keepalive", ID=lease)
    await ask("lease/timetolive", ID=0)
    for result in ("EQUAL", "GREATER", "LESS", "NOT_EQUAL"):
        for target in ({"target": "MOD", "mod_revision": -1}, {"target": "LEASE", "lease": -5}):
            await ask("kv/txn", compare=[{"key": b("k"), "result": result, **target}])
    earlier = {"request_range": {"key": b("k"), "revision": put["header"]["revision"]}}
    present = {"request_range": {"key": b("k")}}
    await ask("kv/txn", success=[{"request_put": {"key": b("k")}}, earlier, present])
    await ask("kv/range", key=b("k"))

    creates: list[Document] = [{"watch_id": 1}, {"watch_id": 1}, {"range_end": b("a")}, {}, {}]
    requests = [{"create_request": {"key": b("k"), **create}} for create in creates]
    cancels = [{"cancel_request": {"watch_id": watch_id}} for watch_id in (0, 9, 1)]
    async with ask.streaming(*requests, *cancels, {"progress_request": {}}) as messages:
        for _ in range(8):
            ask.record("message", "", 200, await messages.next())
        await ask("kv/put", key=b("k"))
        ask.record("message", "", 200, await messages.next())


SCRIPTS: tuple[Script, ...] = (keys, ranges, transactions, leases, watches, unusual_requests)
