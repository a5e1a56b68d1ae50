"""A model of three nodes, on a virtual clock, that drives the steps of a client's operations."""

import json
import math
from dataclasses import dataclass, field
from types import SimpleNamespace, coroutine
from urllib.parse import parse_qsl

from huffleraft.client import Client, messages
from huffleraft.client.retries import Send

NODES = ("a:1", "b:1", "c:1")
BALANCER = "proxy:1"


def stepping(state):
    """Return a `Client` whose coroutines yield their steps to the caller, and do no I/O."""
    client = Client.__new__(Client)
    client._state = state
    client._http = SimpleNamespace(run=coroutine(lambda steps: (yield from steps)))
    return client


@dataclass
class ModelCluster:
    """From time `failed_at` on, the node `victim` has the given `fault`.

    - frozen: it sends no responses.
    - dropped: the same, and connecting to it times out.
    - unreachable: only the client's packets to it are dropped.
    - cut: it responds to the client, but is cut off from the other nodes.
    - stuck: the same, but it still believes that it has a leader.
    """

    leader: str
    victim: str | None = None
    fault: str = "frozen"
    failed_at: float = 0.0
    election: float = 1.0
    latency: float = 0.001
    writes: list[float] = field(default_factory=list)
    """When the watched key changes; the first change has index 1."""
    now: float = 0.0
    sent: list[Send] = field(default_factory=list)

    def monotonic(self):
        return self.now

    def time_ns(self):
        return round(self.now * 1e9)

    def run(self, steps, cancel_after=math.inf):
        """Return the result of *steps*, or None if they are cancelled first."""
        response, deadline = None, self.now + cancel_after
        while True:
            try:
                step = steps.send(response)
            except StopIteration as end:
                return end.value
            response = self._send(step) if isinstance(step, Send) else None
            if response is None:
                self.now += step.seconds
            if self.now > deadline:
                self.now = deadline
                steps.close()
                return None

    def _send(self, send):
        self.sent.append(send)
        node = NODES[len(self.sent) // 2 % 3] if send.endpoint == BALANCER else send.endpoint
        is_silent = node == self.victim and self.fault in ("frozen", "dropped", "unreachable")
        if is_silent and self.fault != "frozen" and self.now >= self.failed_at:
            self.now += min(send.seconds, messages.CONNECT_SECONDS)
            return messages.unreachable(send.endpoint, "timed out")
        options = dict(parse_qsl(send.request.query))
        if send.endpoint == BALANCER:
            options["leader"] = "forward"
        handler = self._watch if send.request.path == "/v1/watch" else self._request
        at, status, document = handler(node, send.request, options)
        if at > self.now + send.seconds or (is_silent and at >= self.failed_at):
            self.now += send.seconds
            return messages.timed_out(send.endpoint, send.seconds)
        self.now = at
        headers = {
            "Huffleraft-Node": node,
            "Huffleraft-Index": str(self._applied(node, at)),
            "Huffleraft-Version": "1",
            "ETag": '"1"',
            "Content-Type": "application/problem+json" if status > 200 else "application/json",
            "Location": f"http://{self._leader()}/",
        }
        body = json.dumps({"definite": True, **document}).encode()
        return messages.parse_response(send.endpoint, status, headers.items(), body)

    def _is_isolated(self, node, at):
        return node == self.victim and at >= self.failed_at and self.fault != "unreachable"

    def _leader(self):
        if self._is_isolated(self.leader, self.now - self.election):
            return next(node for node in NODES if node != self.leader)
        return self.leader

    def _applied(self, node, at):
        until = self.failed_at if self._is_isolated(node, at) else at
        return sum(written <= until for written in self.writes)

    def _request(self, node, request, options):
        soon, timeout = self.now + 0.001, self.now + float(options["timeout"])
        if self._is_isolated(node, soon):
            return timeout, 503, {"code": "timed-out"}
        if request.method != "GET" and node != self._leader() and "leader" not in options:
            return soon, 307, {"code": "not-leader"}
        if self._is_isolated(self._leader(), soon):
            return min(timeout, self.failed_at + self.election), 503, {"code": "no-leader"}
        if self.now + self.latency > timeout:
            return timeout, 503, {"code": "timed-out"}
        return self.now + self.latency, 200, {"session": 1, "seconds": 1}

    def _watch(self, node, _request, options):
        after = int(options["after_index"])
        written = self.writes[after] if after < len(self.writes) else math.inf
        if self._is_isolated(node, written):
            written = math.inf
        at = min(max(self.now, written), self.now + float(options["timeout"])) + 0.001
        applied = self._applied(node, at)
        changes = [{"index": index + 1, "keys": []} for index in range(after, applied)]
        if not changes and self.fault == "cut" and self._is_isolated(node, at):
            return at, 503, {"code": "no-leader"}
        return at, 200, {"index": max(after, applied), "changes": changes}
