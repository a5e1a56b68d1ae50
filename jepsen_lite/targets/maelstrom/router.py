"""The network of a Maelstrom run, which carries messages among nodes, services and clients.

As in Maelstrom, a partition drops messages, and clients have no latency. Faults affect only the
links between nodes, so every node can always reach the services.
"""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import count
from random import Random
from typing import TypeAlias

from jepsen_lite.machine.proxy.links import Fate, Link, LinkReport, ProxyReport
from jepsen_lite.targets.maelstrom.protocol import Message, new_message
from jepsen_lite.targets.maelstrom.services import Service

Receiver: TypeAlias = Callable[[str, Message], None]
"""Takes the real sender and a message. A node may forward a message without changing its `src`."""


@dataclass(slots=True)
class _LinkState:
    is_cut: bool = False
    delay: float = 0.0
    loss: float = 0.0
    bytes_passed: int = 0
    bytes_delayed: int = 0
    dropped: int = 0


class Router:
    """A `Network` of the *nodes* and the *services*.

    *latency* returns the usual delay of a message in seconds. *rng* decides which messages a lossy
    link drops. *observe* is called with every message that is sent.
    """

    def __init__(
        self,
        nodes: Sequence[str],
        services: Mapping[str, Service],
        latency: Callable[[], float],
        rng: Random,
        observe: Callable[[Message], None] = lambda _: None,
    ) -> None:
        self.addresses = {node: node for node in nodes}
        self.receivers: dict[str, Receiver] = {
            name: partial(self._serve, service) for name, service in services.items()
        }
        """The receiver for each name. A message without a receiver is dropped."""
        self.sent: Counter[str] = Counter()
        """The number of messages that involve `clients`, and the number between `servers`."""
        self._servers = {*nodes, *services}
        self._clients: set[str] = set()
        self._client_numbers = count()
        self._links: defaultdict[tuple[str, str], _LinkState] = defaultdict(_LinkState)
        self._latency, self._rng, self._observe = latency, rng, observe

    def new_client(self, receiver: Receiver) -> str:
        """Add a client, and return its name."""
        name = f"c{next(self._client_numbers)}"
        self._clients.add(name)
        self.receivers[name] = receiver
        return name

    def knows(self, name: str) -> bool:
        """Return whether *name* is a node, a service, or a present or past client."""
        return name in self._servers or name in self._clients

    def is_client(self, name: str) -> bool:
        """Return whether *name* is a present or past client."""
        return name in self._clients

    @property
    def has_peer_traffic(self) -> bool:
        """Whether any node has sent a message to another node."""
        return any(link.bytes_passed or link.dropped for link in self._links.values())

    def send(self, sender: str, message: Message) -> None:
        """Deliver *message* later, unless a fault drops it."""
        dest = message.dest
        self._observe(message)
        self.sent[
            "clients" if self.is_client(message.src) or self.is_client(dest) else "servers"
        ] += 1
        delay = 0.0 if self.is_client(sender) or self.is_client(dest) else self._latency()
        if sender != dest and sender in self.addresses and dest in self.addresses:
            link = self._links[sender, dest]
            if link.is_cut or (link.loss and self._rng.random() < link.loss):
                link.dropped += 1
                return
            link.bytes_passed += len(message.body)
            link.bytes_delayed += len(message.body) if link.delay else 0
            delay += link.delay
        if delay:
            asyncio.get_running_loop().call_later(delay, self._deliver, sender, message)
        else:
            asyncio.get_running_loop().call_soon(self._deliver, sender, message)

    def _deliver(self, sender: str, message: Message) -> None:
        if receiver := self.receivers.get(message.dest):
            receiver(sender, message)

    def _serve(self, service: Service, _sender: str, message: Message) -> None:
        request = message.fields()
        response = service(message.src, request) | {"in_reply_to": request.get("msg_id")}
        self.send(message.dest, new_message(message.dest, message.src, response))

    async def cut(self, links: Iterable[Link]) -> ProxyReport:
        """Drop all messages that are sent over *links* from now on."""
        for link in links:
            self._links[link.source, link.target].is_cut = True
        return await self.report()

    async def heal(self, fates: Mapping[Link, Fate]) -> ProxyReport:
        """Heal the links in *fates*. They hold no messages, so their fates do not matter."""
        for link in fates:
            self._links[link.source, link.target].is_cut = False
        return await self.report()

    async def delay(self, seconds: Mapping[Link, float]) -> ProxyReport:
        """Add *seconds* to the usual latency of each link."""
        for link, delay in seconds.items():
            self._links[link.source, link.target].delay = delay
        return await self.report()

    async def lose(self, probabilities: Mapping[Link, float]) -> ProxyReport:
        """Drop each message on a link with that link's probability."""
        for link, probability in probabilities.items():
            self._links[link.source, link.target].loss = probability
        return await self.report()

    async def report(self) -> ProxyReport:
        """Return the traffic between nodes since the start of the run."""
        links = tuple(
            LinkReport(Link(*ends), 0, 0, one.bytes_passed, 0, one.bytes_delayed, one.dropped)
            for ends, one in sorted(self._links.items())
        )
        return ProxyReport(links, (), 0)

    async def withdraw(self, node: str) -> None:
        """Drop the messages for *node*, which is down."""
        self.receivers.pop(node, None)

    async def add(self, node: str) -> str:
        """Refuse, because the protocol has no membership changes."""
        raise NotImplementedError

    async def point(self, node: str, port: int) -> None:
        """Refuse, because the nodes have no ports."""
        raise NotImplementedError
