"""Clients that set keys continuously and keep going after errors.

Like a real client, each has one request in flight. After a rejection, it waits as long as the node
advises. It follows redirects, and reconnects if its connection is lost. Responses are counted by
error code, so that no failure is hidden in an average.
"""

from __future__ import annotations

import asyncio
import json
import random
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from benchmarks.load import put

OK = "ok"
CUT_OFF = "cut off without an answer"

_VALUES = 16
"""The number of distinct values to write. They are generated before the run."""

_RECONNECT_DELAY = 0.1
"""Seconds that a client waits before reconnecting."""


@dataclass(slots=True)
class Responses:
    """The responses that the clients received in *seconds*."""

    seconds: float
    answers: Counter[str] = field(default_factory=Counter)

    @property
    def goodput(self) -> float:
        """Successful sets per second."""
        return self.answers[OK] / self.seconds

    @property
    def refusals(self) -> dict[str, int]:
        """The number of failed requests, by error code."""
        return {code: count for code, count in sorted(self.answers.items()) if code != OK}


@dataclass(frozen=True, slots=True, kw_only=True)
class Writers:
    """A group of clients of the nodes at *addresses*. Each starts with the first address."""

    addresses: Sequence[str]
    clients: int
    value_bytes: int
    keys: int = 1_000
    pause: float = 0.0
    """Seconds between a successful response and the next request."""
    seed: int = 1

    def run(self, seconds: float) -> Responses:
        """Write for *seconds*. Responses that arrive later are not counted."""
        return asyncio.run(self._run(seconds))

    async def _run(self, seconds: float) -> Responses:
        rng = random.Random(self.seed)
        values = [rng.randbytes(self.value_bytes) for _ in range(_VALUES)]
        responses = Responses(seconds)
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds), asyncio.TaskGroup() as tasks:
                for _ in range(self.clients):
                    tasks.create_task(self._write(values, responses))
        return responses

    async def _write(self, values: list[bytes], responses: Responses) -> None:
        address = self.addresses[0]
        while True:
            try:
                address = await self._use_connection(address, values, responses)
            except (OSError, EOFError):
                responses.answers[CUT_OFF] += 1
                address = random.choice(self.addresses)
                await asyncio.sleep(_RECONNECT_DELAY)

    async def _use_connection(self, address: str, values: list[bytes], responses: Responses) -> str:
        """Write on one connection until a redirect or close. Return the address to use next."""
        host, _, port = address.rpartition(":")
        reader, writer = await asyncio.open_connection(host, int(port))
        try:
            while True:
                writer.write(put(address, random.randrange(self.keys), random.choice(values)))
                status, stays, body = await _answer(reader)
                if status == 200:
                    responses.answers[OK] += 1
                    await asyncio.sleep(self.pause)
                    continue
                error = json.loads(body)
                responses.answers[error["code"]] += 1
                if status == 307:
                    return str(error["leader_address"])
                await asyncio.sleep(error.get("retry_after_ms", 0) / 1000)
                if not stays:
                    return address
        finally:
            writer.close()


async def _answer(reader: asyncio.StreamReader) -> tuple[int, bool, bytes]:
    """Read a response. Return its status, whether the connection stays open, and its body."""
    head = await reader.readuntil(b"\r\n\r\n")
    at = head.index(b"\r\nContent-Length: ") + 18
    body = await reader.readexactly(int(head[at : head.index(b"\r\n", at)]))
    return int(head.split(b" ", 2)[1]), b"\r\nConnection: close\r\n" not in head, body
