"""Run a lab's server as a real process: `python -m huffleraft.lab.node raft.py`.

The process is a Maelstrom node for the workload lin-kv. See docs/jepsen-lite/maelstrom.md. It puts
each request into the log, and responds when the request is applied. A read goes to the server's
`on_read` instead, if that accepts it. Given a lab's folder, the node runs the program in it.
"""

from __future__ import annotations

import json
import os
import pickle
import select
import sys
import time
import uuid
import zlib
from base64 import b64decode, b64encode
from itertools import count
from pathlib import Path
from random import Random
from typing import Any, Final

from huffleraft.errors import UnsupportedPlatform
from huffleraft.lab.errors import NoServer
from huffleraft.lab.files import load_server
from huffleraft.lab.host import RecordingHost
from huffleraft.lab.interface import Entry, Saved, ServerClass, Snapshot
from huffleraft.lab.rules import Broken
from huffleraft.system.platforms import refuse_on_windows

SNAPSHOT_EVERY: Final = 50
"""How many entries the state machine applies between two snapshots."""

_FILE: Final = Path("saved")
_NOT_LEADER, _NO_KEY, _NOT_EQUAL = 11, 20, 22  # Maelstrom's error codes


class Node:
    """The host of one server, with a key-value store as its state machine."""

    def __init__(self, server: ServerClass, name: str, names: list[str]) -> None:
        self.timers: dict[str, float] = {}
        """When each timer expires, on the monotonic clock."""
        self._name, self._names = name, names
        self._store: dict[str, object] = {}
        self._waiting: dict[str, dict[str, Any]] = {}
        self._reads: dict[int, dict[str, Any]] = {}
        self._read_numbers = count(time.time_ns() // 1000)  # They keep rising after a restart.
        self._applied: Entry | None = None
        self._snapshot_index = 0
        self._host = RecordingHost(names.index(name) + 1, len(names), Random())
        self._server = server(self._host, _load())
        self._carry_out()

    def receive(self, message: dict[str, Any]) -> None:
        """Handle a message from a peer, or a request from a client."""
        body = message["body"]
        if body["type"] == "raft":  # The sender runs the same file, so it is trusted.
            value = pickle.loads(b64decode(body["data"]))  # noqa: S301
            self._server.on_message(self._names.index(message["src"]) + 1, value)
        elif body["type"] == "read" and self._accepts_read(read := next(self._read_numbers)):
            self._reads[read] = message
        elif self._server.on_command(command := json.dumps(body | {"id": uuid.uuid4().hex})):
            self._waiting[command] = message
        else:
            respond(message, {"type": "error", "code": _NOT_LEADER})
        self._carry_out()

    def _accepts_read(self, read: int) -> bool:
        return hasattr(self._server, "on_read") and bool(self._server.on_read(read))

    def expire_timer(self) -> None:
        """Tell the server about the earliest timer, if that has expired."""
        for name in sorted(self.timers, key=self.timers.__getitem__)[:1]:
            if self.timers[name] <= time.monotonic():
                del self.timers[name]
                self._server.on_timeout(name)
                self._carry_out()

    def _carry_out(self) -> None:
        effects, self._host.effects = self._host.effects, []
        for effect in effects:
            first, *rest = effect.arguments
            match effect.method:
                case "send":
                    data = b64encode(pickle.dumps(rest[0])).decode()
                    send(self._name, self._names[first - 1], {"type": "raft", "data": data})
                case "set_timer":
                    self.timers[first] = time.monotonic() + rest[0] / 1000
                case "cancel_timer":
                    self.timers.pop(first, None)
                case "save":
                    _save(first)
                case "apply":
                    self._apply(first)
                case "restore":
                    self._store = json.loads(first.data or "{}")
                    self._applied, self._snapshot_index = None, first.last_included_index
                case "reply":
                    pass  # These clients never retry, so `_apply` has responded.
                case "use_voters":
                    pass  # This host asks for no changes.
                case "serve_read":
                    if request := self._reads.pop(first, None):
                        respond(request, self._execute(request["body"]))
        if (last := self._applied) and last.index >= self._snapshot_index + SNAPSHOT_EVERY:
            self._snapshot_index = last.index
            self._server.on_snapshot(Snapshot(last.index, last.term, json.dumps(self._store)))
            self._carry_out()

    def _apply(self, entry: Entry) -> None:
        self._applied = entry
        if entry.command is not None:
            response = self._execute(json.loads(entry.command))
            if request := self._waiting.pop(entry.command, None):
                respond(request, response)

    def _execute(self, request: dict[str, Any]) -> dict[str, Any]:
        kind, key = request["type"], json.dumps(request["key"])
        if kind != "write" and key not in self._store:
            return {"type": "error", "code": _NO_KEY}
        if kind == "read":
            return {"type": "read_ok", "value": self._store[key]}
        if kind == "cas" and self._store[key] != request["from"]:
            return {"type": "error", "code": _NOT_EQUAL}
        self._store[key] = request["value" if kind == "write" else "to"]
        return {"type": f"{kind}_ok"}


def _save(saved: Saved) -> None:
    """Replace the file so that a power loss leaves either the old state or the new one."""
    data, new = pickle.dumps(saved), _FILE.with_suffix(".new")
    with new.open("wb") as file:
        file.write(zlib.crc32(data).to_bytes(4) + data)
        file.flush()
        os.fsync(file.fileno())
    new.replace(_FILE)
    _sync_directory()


def _load() -> Saved:
    if not _FILE.exists():
        return Saved()
    _sync_directory()  # The last process may have been killed just before it did.
    data = _FILE.read_bytes()
    if zlib.crc32(data[4:]).to_bytes(4) != data[:4]:
        sys.exit(f"the file {_FILE} is damaged")
    saved: Saved = pickle.loads(data[4:])  # noqa: S301  # this node wrote it
    return saved


def _sync_directory() -> None:
    directory = os.open(".", os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def send(source: str, destination: str, body: dict[str, Any]) -> None:
    """Send a message of Maelstrom's protocol."""
    line = json.dumps({"src": source, "dest": destination, "body": body})
    print(line, file=sys.__stdout__, flush=True)


def respond(request: dict[str, Any], body: dict[str, Any]) -> None:
    """Respond to a client's *request*."""
    send(request["dest"], request["src"], body | {"in_reply_to": request["body"]["msg_id"]})


def serve(server: ServerClass) -> None:
    """Handle the messages on standard input, and the timers, until the input ends."""
    node: Node | None = None
    unread = b""
    while True:
        due = min(node.timers.values(), default=None) if node else None
        if select.select([0], [], [], due and max(0.0, due - time.monotonic()))[0]:
            if not (data := os.read(0, 1 << 16)):
                return
            *lines, unread = (unread + data).split(b"\n")
            for message in map(json.loads, lines):
                if (body := message["body"])["type"] == "init":
                    respond(message, {"type": "init_ok"})
                    node = Node(server, body["node_id"], body["node_ids"])
                elif node is not None:
                    node.receive(message)
                    node.expire_timer()
        if node is not None:
            node.expire_timer()


if __name__ == "__main__":
    try:
        refuse_on_windows("the last step of the labs")
    except UnsupportedPlatform as error:
        sys.stderr.write(f"huffleraft: {error}\n")
        sys.exit(error.exit_code)
    sys.stdout = sys.stderr  # What the server prints goes to the node's log.
    try:
        serve(load_server(Path(sys.argv[1]), is_attached=True))
    except NoServer as error:
        sys.exit(f"huffleraft: {error}")
    except Broken as broken:
        sys.exit(
            "\n    ".join([broken.sentence, *(f"{path}:{line}" for path, line in broken.places)])
        )
