"""The interface through which a cluster controls its network, whether proxied or simulated."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Protocol, runtime_checkable

from jepsen_lite.machine.proxy.commands import Bypass
from jepsen_lite.machine.proxy.links import Disturbance, Fate, Link, ProxyReport
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey, Party, Release


class Network(Protocol):
    """A network whose links can be cut and delayed. The package describes the semantics."""

    addresses: dict[str, str]

    async def add(self, node: str) -> str:
        """Reserve an advertised address for the new *node*, and return it."""
        ...

    async def point(self, node: str, port: int) -> None:
        """Route connections for *node* to *port*, on which it now listens."""
        ...

    async def withdraw(self, node: str) -> None:
        """Refuse new connections to *node*, which is down."""
        ...

    async def cut(self, links: Iterable[Link]) -> ProxyReport:
        """Cut *links*. All data sent over them is held back until they are healed."""
        ...

    async def heal(self, fates: Mapping[Link, Fate]) -> ProxyReport:
        """Heal the cut links in *fates*.

        Each link's `Fate` says whether it delivers the data that it held or resets its connections.
        """
        ...

    async def delay(self, seconds: Mapping[Link, float]) -> ProxyReport:
        """Add latency to links. *seconds* maps each link to its delay, or to 0 for no delay."""
        ...

    async def report(self) -> ProxyReport:
        """Return the traffic statistics since the start of the run."""
        ...


@runtime_checkable
class LossyNetwork(Protocol):
    """The optional method of a network that can drop single messages."""

    async def lose(self, probabilities: Mapping[Link, float]) -> ProxyReport:
        """Drop each message on a link with that link's probability. A value of 0 ends the loss.

        The report counts the dropped messages in `packets_dropped`.
        """
        ...


@runtime_checkable
class DisturbableNetwork(Protocol):
    """The optional method of a network that can stall or reset single connections."""

    async def disturb(self, links: Iterable[Link], how: Disturbance | None) -> ProxyReport:
        """Treat the messages on *links* as *how* says. None ends that, and every stall."""
        ...


@runtime_checkable
class BreakableNetwork(Protocol):
    """The optional methods of a network that can break all connections to a node."""

    async def vanish(self, nodes: Iterable[str]) -> int:
        """Leave the connections from other nodes to *nodes* half open, and return their number.

        A caller hears nothing more, until its next data or keepalive probe gets a reset.
        """
        ...

    async def disconnect(self, node: str) -> int:
        """Reset the connections that others have opened to *node*, and return their number.

        Its public ports stay closed until it starts again.
        """
        ...


@runtime_checkable
class BypassableNetwork(Protocol):
    """The optional method of a network that the nodes may get around."""

    async def bypasses(self) -> tuple[Bypass, ...]:
        """Return the ways around it that the nodes have used since the first call."""
        ...


@runtime_checkable
class TraceableNetwork(Protocol):
    """The optional methods of a network that can trace and trap messages. See `ProxyProcess`."""

    async def trace(self) -> None:
        """Begin an empty trace of the messages on all links."""
        ...

    async def traced(self) -> tuple[Message, ...]:
        """Return the messages since the trace began."""
        ...

    async def trap(self, keys: Iterable[MessageKey], silence: Party | None = None) -> None:
        """Begin an empty trace, and hold the first message that has one of *keys*."""
        ...

    async def caught(self, seconds: float) -> MessageKey | None:
        """Wait for up to *seconds*, and return the key of the trapped message."""
        ...

    async def release(self, how: Release) -> MessageKey | None:
        """Remove the trap, and return the key that it caught."""
        ...

    async def end_trace(self) -> None:
        """Stop tracing, and deliver what is trapped."""
        ...
