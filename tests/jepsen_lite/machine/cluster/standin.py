"""A fake node, for testing the harness without the system that it checks.

    python -m tests.jepsen_lite.machine.cluster.standin

It accepts the command line of `serve`, prints `ready`, connects to its peers with the real
handshake, sends them heartbeats, and serves `/v1/status`. Among a majority of nodes that hear from
each other, the first by name becomes the leader in a new term. The leader adds and removes members,
and sends their list with each heartbeat. A node stores only that list, its term and its boot
number. It guarantees no consistency.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import signal
import sys
from pathlib import Path
from typing import Any

from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader, framed
from huffleraft.node.runtime.peers.handshake import VERSIONS, Hello, decode_hello, opening

HEARTBEAT = 0.03
SILENCE = 0.25
ENTRIES_KEPT = 40
"""How many entries the log keeps. A node that is further behind installs a snapshot."""

REMOVED = 19
NO_SEED_REACHED = 21


class StandIn:
    def __init__(self, options: dict[str, str]) -> None:
        self.node, self.advertise = options["id"], options["advertise"]
        self.data = Path(options["data-dir"])
        self.data.mkdir(parents=True, exist_ok=True)
        self.boot = int(self._load("boot", "0")) + 1
        self._store("boot", str(self.boot))
        initial = options.get("bootstrap", "")
        members = dict(pair.split("=") for pair in initial.split(",") if pair)
        self.seeds = [seed for seed in options.get("join", "").split(",") if seed]
        stored = json.loads(self._load("members", "null")) or [int(bool(members)), members]
        self.version: int = stored[0]
        self.members: dict[str, str] = stored[1]
        self.term = int(self._load("term", "0"))
        self.last_index = self.installs = 0
        self.leader: str | None = None
        self.successor: str | None = None
        self.last_heard: dict[str, float] = {}
        self.senders: dict[str, asyncio.Task[None]] = {}

    def _load(self, name: str, default: str) -> str:
        file = self.data / name
        return file.read_text() if file.exists() else default

    def _store(self, name: str, text: str) -> None:
        """Replace the file atomically, because the process may be killed at any time."""
        partial = self.data / f"{name}.half"
        partial.write_text(text)
        partial.replace(self.data / name)

    def reachable(self) -> list[str]:
        """Return the members that were heard from recently.

        This ignores whether they hear this node, so a one-way cut is not noticed, as intended.
        """
        now = asyncio.get_running_loop().time()
        heard = {node for node, when in self.last_heard.items() if now - when < SILENCE}
        return sorted((heard | {self.node}) & self.members.keys(), key=_number)

    def update_role(self) -> None:
        reachable = self.reachable()
        if self.node not in self.members or len(reachable) * 2 <= len(self.members):
            self.leader = None
        elif self.leader not in reachable and reachable[0] == self.node:
            self.campaign()
        if self.leader == self.node:
            self._grow(int(asyncio.get_running_loop().time() * 100))

    def campaign(self) -> None:
        own = _number(self.node)  # Two nodes never choose the same term.
        above = range(self.term + 1, self.term + 102)
        self.set_term(next(term for term in above if term % 101 == own), self.node)

    def set_term(self, term: int, leader: str | None) -> None:
        if term != self.term:
            self._store("term", str(term))
            self.successor = None
        self.term, self.leader = term, leader

    def _grow(self, last_index: int) -> None:
        if last_index > self.last_index + ENTRIES_KEPT and self.leader != self.node:
            self.installs += 1
        self.last_index = max(self.last_index, last_index)

    def heartbeat(self) -> dict[str, object]:
        self.update_role()
        return {
            "node": self.node, "term": self.term, "leader": self.leader, "last": self.last_index,
            "version": self.version, "members": self.members, "heir": self.successor,
        }  # fmt: skip

    def receive(self, message: dict[str, Any]) -> None:
        self.last_heard[message["node"]] = asyncio.get_running_loop().time()
        term, leader = message["term"], message["leader"]
        if term > self.term or (term == self.term and leader is not None):
            self.set_term(term, leader)
        if leader is not None:
            self._grow(message["last"])
        self.adopt(message["version"], message["members"])
        if message["heir"] == self.node and leader == message["node"] == self.leader:
            self.campaign()

    def adopt(self, version: int, members: dict[str, str]) -> None:
        if version <= self.version:
            return
        was_member = self.node in self.members
        self.version, self.members = version, members
        self._store("members", json.dumps([version, members]))
        if was_member and self.node not in members:
            asyncio.get_running_loop().call_later(3 * HEARTBEAT, os._exit, REMOVED)

    def change_members(self, members: dict[str, str]) -> tuple[int, object]:
        """Set the members if this node is the leader, and return the HTTP status and body."""
        self.update_role()
        if self.leader != self.node:
            return 503, {}
        self.adopt(self.version + (members != self.members), members)
        return 200, {"version": self.version, "members": self.members}

    def transfer_leadership(self) -> tuple[int, object]:
        self.update_role()
        others = [node for node in self.reachable() if node != self.node]
        if self.leader != self.node or not others:
            return 503, {}
        self.successor = others[0]
        return 200, {"leader": self.successor, "term": self.term}

    async def contact_peers(self) -> None:
        """Send heartbeats to all members. If this node is not a member, ask to join."""
        while True:
            for peer in self.members:
                if peer != self.node and peer not in self.senders:
                    self.senders[peer] = asyncio.create_task(self.send_heartbeats(peer))
            if self.node not in self.members and self.seeds:
                for seed in self.seeds:
                    await self.request_join(seed)
            await asyncio.sleep(HEARTBEAT)

    async def request_join(self, seed: str) -> None:
        host, port = seed.split(":")
        body = json.dumps({"id": self.node, "address": self.advertise}).encode()
        head = f"POST /v1/members HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n".encode()
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection(host, int(port))
            with contextlib.closing(writer):
                writer.write(head + body)
                response_head = await reader.readuntil(b"\r\n\r\n")
                found = json.loads(await reader.readexactly(_length(response_head)))
                if found:
                    self.adopt(found["version"], found["members"])

    async def send_heartbeats(self, peer: str) -> None:
        host, port = self.members[peer].split(":")
        while peer in self.members or self.leader == self.node:
            with contextlib.suppress(OSError):
                _, writer = await asyncio.open_connection(host, int(port))
                with contextlib.closing(writer):
                    writer.write(opening(Hello(VERSIONS, "standin", self.node, self.boot)))
                    while not writer.is_closing():
                        writer.write(framed(json.dumps(self.heartbeat()).encode()))
                        await writer.drain()
                        await asyncio.sleep(HEARTBEAT)
            await asyncio.sleep(HEARTBEAT)

    async def serve_connection(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
            first = await reader.readexactly(len(MAGIC))
            if first == MAGIC:
                await self._listen(reader)
                return
            while True:
                request = first + await reader.readuntil(b"\r\n\r\n")
                first = b""
                writer.write(_response(*self._respond(request, await _body(reader, request))))

    def _respond(self, request: bytes, body: bytes) -> tuple[int, object]:
        if request.startswith(b"POST /v1/leader"):
            return self.transfer_leadership()
        if request.startswith(b"POST"):
            joining = json.loads(body)
            return self.change_members({**self.members, joining["id"]: joining["address"]})
        if request.startswith(b"DELETE"):
            gone = request.split()[1].partition(b"?")[0].rpartition(b"/")[2].decode()
            if gone not in self.members:
                return 404, {}
            return self.change_members({one: at for one, at in self.members.items() if one != gone})
        return 200, self._status(with_hash=b"hash=true" in request)

    async def _listen(self, reader: asyncio.StreamReader) -> None:
        frames = FrameReader()
        is_first = True
        while data := await reader.read(65_536):
            for body in frames.feed(data):
                if is_first:
                    decode_hello(body)
                    is_first = False
                else:
                    self.receive(json.loads(body))

    def _status(self, *, with_hash: bool) -> dict[str, object]:
        self.update_role()
        return {
            "id": self.node,
            "boot": self.boot,
            "role": "leader" if self.leader == self.node else "follower",
            "term": self.term,
            "leader": self.leader,
            "commit_index": self.term,
            "last_applied": self.term,
            "first_index": max(self.last_index - ENTRIES_KEPT, 1),
            "last_index": self.last_index,
            "installs": self.installs,
            "configuration": {"voters": sorted(self.members), "addresses": self.members},
            "ready": self.leader is not None,
            "hash": "same" if with_hash else None,
            "hash_index": self.term if with_hash else None,
            "version": "a field that no check reads",
        }


def _number(node: str) -> int:
    return int(node.removeprefix("n"))


def _length(head: bytes) -> int:
    found = re.search(rb"content-length: (\d+)", head.lower())
    return int(found[1]) if found else 0


async def _body(reader: asyncio.StreamReader, request: bytes) -> bytes:
    return await reader.readexactly(_length(request))


def _response(status: int, content: object) -> bytes:
    body = json.dumps(content).encode()
    return b"HTTP/1.1 %d OK\r\nContent-Length: %d\r\n\r\n" % (status, len(body)) + body


async def serve(options: dict[str, str]) -> None:
    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    signal.signal(signal.SIGUSR1, lambda *_: os._exit(NO_SEED_REACHED))
    node = StandIn(options)
    server = await asyncio.start_server(node.serve_connection, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    sys.stdout.write(
        f"ready id={node.node} listen=127.0.0.1:{port} advertise={options['advertise']} "
        f"boot={node.boot}\n"
    )
    sys.stdout.flush()
    calls = asyncio.create_task(node.contact_peers())
    await stopped.wait()
    for task in (calls, *node.senders.values()):
        task.cancel()


def main(arguments: list[str]) -> int:
    pairs = (argument.removeprefix("--").partition("=") for argument in arguments[1:])
    options = {name: value for name, _, value in pairs}
    if "die" in options:
        sys.stderr.write(f"{options['die']}\n")
        return 17
    asyncio.run(serve(options))
    return 0


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
