"""The workload for a replicated class: clients that repeat a small set of random method calls."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import count
from typing import Any, Final

from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis import strategies as st

from huffleraft.client import Client, OperationFailed, Patience
from huffleraft.errors import BadRequest, MethodRaised
from huffleraft.node.classes.loading import class_named
from huffleraft.node.classes.methods import Method, methods_of
from huffleraft.node.classes.values.json import encode_json
from huffleraft.testing.arguments import values_of
from jepsen_lite.history import EventType
from jepsen_lite.support.jsonl import Lines
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.replicated_class.observed import OBSERVED
from jepsen_lite.targets.huffleraft.replicated_class.records import FILE, CallRecord, Response
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.clients.request import DEADLINE_SECONDS, NODE_SHARE, Outcome, Request
from jepsen_lite.workload.processes import RateLimit

CALLERS: Final = 12
TIMEOUT_SECONDS: Final = 30.0
"""How long a call is retried before its outcome counts as unknown. No fault lasts this long."""

_VARIANTS: Final = 4
"""The number of argument lists generated per method.

It is small so that clients often use the same arguments and conflict with each other.
"""

_SMALL: Final[dict[Any, st.SearchStrategy[Any]]] = {
    int: st.integers(-3, 9),
    str: st.sampled_from(("a", "b", "c")),
}


def drawn_calls(kind: type, number: int) -> list[tuple[Method, str]]:
    """Return (method, JSON arguments) pairs for the replicated methods of the class *kind*.

    Hypothesis generates the arguments from the type annotations, using the seed *number*.
    """
    return [
        (method, arguments)
        for method in methods_of(kind).values()
        for arguments in _arguments(method, number)
    ]


def _arguments(method: Method, number: int) -> list[str]:
    found: dict[str, None] = {}
    hints = method.parameters.values()

    @seed(number)
    @settings(
        max_examples=_VARIANTS,
        phases=[Phase.generate],
        deadline=None,
        database=None,
        suppress_health_check=list(HealthCheck),
    )
    @given(st.tuples(*(_SMALL[hint] if hint in (int, str) else values_of(hint) for hint in hints)))
    def draw(taken: tuple[Any, ...]) -> None:
        try:
            method.pack_json(arguments := encode_json(taken, as_argument=True))
        except (BadRequest, TypeError, ValueError):  # JSON lacks some values, such as NaN.
            return
        found[arguments.decode()] = None

    draw()
    return list(found)


class Callers:
    """The clients that call the replicated class *name* (MODULE:CLASS) on *cluster*.

    They report each call that has run to *activity*.
    """

    def __init__(self, name: str, cluster: Cluster, number: int, activity: Activity) -> None:
        self._activity = activity
        self._cluster = cluster
        self._seed = number
        self._calls = drawn_calls(class_named(name), number)
        self._numbers = count(1)
        self._rate_limit = RateLimit(cluster.config.rate)
        self._lines = Lines(cluster.run_folder / FILE)
        self._lines.append(name)

    @asynccontextmanager
    async def at_work(self) -> AsyncIterator[None]:
        """Run the clients during the `async with` block, and wait for pending calls on exit.

        Then call each method once more with each of its argument lists. These final calls reveal
        writes that were lost at the end of the run.
        """
        stop = asyncio.Event()
        try:
            async with asyncio.TaskGroup() as tasks:
                for caller in range(CALLERS):
                    tasks.create_task(self._work(caller, stop))
                yield
                stop.set()
            async with self._client(0) as client:
                for call in self._calls:
                    if not await self._call(client, *call):
                        break  # The cluster has not recovered.
        finally:
            self._lines.close()

    async def _work(self, caller: int, stop: asyncio.Event) -> None:
        rolls = derive_rng(self._seed, "caller", str(caller))
        while not stop.is_set():
            members = dict(self._cluster.addresses)
            async with self._client(caller) as client:
                while not stop.is_set() and members == self._cluster.addresses:
                    await self._rate_limit.turn()
                    method, arguments = rolls.choice(self._calls)
                    self._activity.sent(caller)
                    if await self._call(client, method, arguments):
                        request = Request("write" if method.is_command else "read")
                        self._activity.received(caller, "", request, Outcome(type=EventType.OK))

    def _client(self, caller: int) -> Client:
        slowed, transport = self._cluster.slowed, self._cluster.transport
        return Client(
            list(self._cluster.addresses.values()),
            patience=Patience(
                total=slowed(TIMEOUT_SECONDS),
                server=slowed(NODE_SHARE * DEADLINE_SECONDS),
                obey_retry_after=False,
            ),
            dice=derive_rng(self._seed, "client", str(caller)).uniform,
            tls=transport.tls,
            token=transport.token,
        )

    async def _call(self, client: Client, method: Method, arguments: str) -> bool:
        """Call *method* and record the outcome.

        Return True if the method is known to have run, whether it returned a result or raised.
        """
        begin, number, response, refused = self._cluster.now(), next(self._numbers), None, ""
        try:
            text = await client.call(OBSERVED + method.name, number, arguments)
            response = Response.from_text(text)
        except MethodRaised as raised:
            response = Response.from_text(raised.error)
            refused = "" if response else raised.error
        except OperationFailed as failed:
            refused = OperationFailed.__name__ if failed.definite else ""
        call = method.name, arguments, method.is_command
        self._lines.append(CallRecord(*call, begin, self._cluster.now(), response, number, refused))
        return response is not None
