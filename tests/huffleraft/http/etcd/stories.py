"""What clients of etcd ask, one after the other, and are told."""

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
    """*text* as it stands in a request."""
    return b64encode(text.encode() if isinstance(text, str) else text).decode()


@dataclass
class Messages:
    """An answer without an end: each chunk is a message, and each message one chunk."""

    stream: BufferedByteReceiveStream

    async def next(self) -> Document:
        size = int(await self.stream.receive_until(b"\r\n", 10), 16)
        message: Document = json.loads(await self.stream.receive_exactly(size))
        assert await self.stream.receive_exactly(2) == b"\r\n"
        return message


@dataclass
class Teller:
    """Asks one server, and remembers what it is told."""

    http: httpx2.AsyncClient
    root: str = "/v3"
    asked: list[str] = field(default_factory=list)
    told: list[tuple[str, int, Document]] = field(default_factory=list)

    async def __call__(self, path: str, **asked: Any) -> Document:
        answer = await self.http.post(f"{self.root}/{path}", content=json.dumps(asked))
        document: Document = answer.json()
        self.tell(path, json.dumps(asked), answer.status_code, document)
        return document

    def tell(self, path: str, asked: str, status: int, document: Document) -> None:
        self.asked.append(asked)
        self.told.append((path, status, document))

    @asynccontextmanager
    async def streaming(self, *requests: Document, headers: str = "") -> AsyncIterator[Messages]:
        """Send *requests* to the watch route in one body, and yield the stream of messages."""
        body = "".join(map(json.dumps, requests))
        url = self.http.base_url
        async with await anyio.connect_tcp(url.host, url.port or 80) as stream:
            head = f"POST {self.root}/watch HTTP/1.1\r\nHost: a\r\n{headers}"
            await stream.send(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
            buffered = BufferedByteReceiveStream(stream)
            said = await buffered.receive_until(b"\r\n\r\n", 4_096)
            assert said.startswith(b"HTTP/1.1 200")
            assert b"Connection: close" not in said  # else Patroni cannot end the stream
            yield Messages(buffered)

    @asynccontextmanager
    async def watching(self, **create: Any) -> AsyncIterator[Messages]:
        """What a watch is told, message by message, from the second on."""
        async with self.streaming({"create_request": create}) as messages:
            created = await messages.next()
            if "start_revision" in create:  # a follower may not have come to the last one yet
                del created["result"]["header"]["revision"]
            self.tell("watch", json.dumps(create), 200, created)
            yield messages

    async def watch(self, until: str, **create: Any) -> None:
        """All events of a watch until that of the key *until*, in whichever messages they come."""
        events: list[Document] = []
        async with self.watching(**create) as messages:
            while not events or events[-1]["kv"]["key"] != b(until):
                events += (await messages.next())["result"].get("events", [])
        self.tell("watch", json.dumps(create), 200, {"events": events})

    def normal(self) -> list[tuple[str, int, Any]]:
        """All of it, with each revision replaced by how many changes there were until then."""
        changes = sorted({*_changes([document for _, _, document in self.told])})

        def normal(name: str, value: Any) -> Any:
            match value:
                case {"header": _, **rest} if name.startswith("response_"):
                    return normal("", rest)  # inside a transaction ours always tell its own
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

        return [(path, status, normal("", document)) for path, status, document in self.told]


def _changes(found: Any) -> Iterator[int]:
    """The revisions that changed something, as far as *found* tells them."""
    if isinstance(found, list):
        for one in found:
            yield from _changes(one)
    elif isinstance(found, dict):
        if "mod_revision" in found:
            yield int(found["mod_revision"])
        for one in found.values():
            yield from _changes(one)


Story: TypeAlias = Callable[[Teller], Awaitable[None]]
ALL = {"key": b("\0"), "range_end": b("\0")}


async def keys(ask: Teller) -> None:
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


async def ranges(ask: Teller) -> None:
    for key, value in zip("aebdc", "31524", strict=True):
        await ask("kv/put", key=b(f"/r/{key}"), value=b(value))
    await ask("kv/put", key=b("/r0"))
    await ask("kv/put", key=b("/r/a"), value=b("9"))
    prefix = {"key": b("/r/"), "range_end": b("/r0")}
    for order in ("NONE", "ASCEND", "DESCEND", 0, 1, 2):
        for target in ("KEY", "VERSION", "CREATE", "MOD", "VALUE", 3):
            if target != "VERSION":  # many have the same, and any order of them is right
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


async def transactions(ask: Teller) -> None:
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


async def leases(ask: Teller) -> None:
    await ask("lease/leases")
    for lease in (5, 6):
        await ask("lease/grant", TTL=60 * lease, ID=lease)
    await ask("lease/leases")
    await ask("lease/revoke", ID=5)
    await ask("kv/lease/leases")
    drawn = (await ask("lease/grant", TTL=60, ID=0))["ID"]
    await ask("lease/grant", TTL="60", ID="7")
    await ask("lease/grant", TTL=60, ID=7)
    await ask("lease/grant", TTL=0, ID=8)
    await ask("lease/grant", TTL=9_000_000_001)
    await ask("kv/put", key=b("k"), lease=7)
    await ask("kv/put", key=b("l"), lease=drawn)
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
    await ask("lease/keepalive", ID=drawn)
    await ask("kv/put", key=b("l"))
    await ask("kv/lease/revoke", ID=drawn)
    await ask("kv/range", **ALL)


async def watches(ask: Teller) -> None:
    async with ask.watching(key=b("k"), range_end=b("l"), watch_id="7") as messages:
        await ask("kv/put", key=b("other"))
        several = [{"request_put": {"key": b(key)}} for key in ("k2", "other", "k1")]
        for path, asked in (
            ("kv/put", {"key": b("k"), "value": b("1")}),
            ("kv/put", {"key": b("k"), "value": b("2")}),
            ("kv/txn", {"success": several}),
            ("kv/deleterange", {"key": b("k"), "range_end": b("l")}),
        ):
            await ask(path, **asked)
            ask.tell("message", "", 200, await messages.next())
    first = ask.told[1][2]["header"]["revision"]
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


async def unusual_requests(ask: Teller) -> None:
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
            ask.tell("message", "", 200, await messages.next())
        await ask("kv/put", key=b("k"))
        ask.tell("message", "", 200, await messages.next())


STORIES: tuple[Story, ...] = (keys, ranges, transactions, leases, watches, unusual_requests)
