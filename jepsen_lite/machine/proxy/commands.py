"""The proxy's control protocol. Each command and each response is one line of JSON."""

from __future__ import annotations

from typing import Final, TypeAlias

import msgspec

from jepsen_lite.machine.proxy.links import Disturbance, Fate, Link, ProxyReport
from jepsen_lite.machine.proxy.messages.keys import Message, MessageKey, Party, Release


class Point(msgspec.Struct, tag="point", frozen=True):
    """From now on, forward connections addressed to *node* to the given loopback *port*."""

    number: int
    node: str
    port: int


class Starting(msgspec.Struct, tag="starting", frozen=True):
    """The processes of *node* are about to start."""

    number: int
    node: str


class Running(msgspec.Struct, tag="running", frozen=True):
    """The processes of *node* have started, in the given process sessions."""

    number: int
    node: str
    sessions: tuple[int, ...]


class Add(msgspec.Struct, tag="add", frozen=True):
    """Reserve an address for a new node, and create its links to peers and clients."""

    number: int
    node: str


class Withdraw(msgspec.Struct, tag="withdraw", frozen=True):
    """Refuse connections to the node, because it is down."""

    number: int
    node: str


class Vanish(msgspec.Struct, tag="vanish", frozen=True):
    """Leave the connections from other nodes to *nodes* half open. *nodes* are about to die."""

    number: int
    nodes: tuple[str, ...]


class Disconnect(msgspec.Struct, tag="disconnect", frozen=True):
    """Reset the connections that others have opened to *node*, and close its public ports."""

    number: int
    node: str


class Cut(msgspec.Struct, tag="cut", frozen=True):
    """Cut these links, so that they hold all traffic."""

    number: int
    links: tuple[Link, ...]


class Heal(msgspec.Struct, tag="heal", frozen=True):
    """Heal the given links. Each link's `Fate` says whether to deliver or drop its held data."""

    number: int
    fates: tuple[tuple[Link, Fate], ...]


class Delay(msgspec.Struct, tag="delay", frozen=True):
    """Delay the traffic on each link by the given number of seconds. 0 removes the delay."""

    number: int
    seconds: tuple[tuple[Link, float], ...]


class Lose(msgspec.Struct, tag="lose", frozen=True):
    """Drop the given fraction of the packets on each link. This affects only namespaces."""

    number: int
    rates: tuple[tuple[Link, float], ...]


class Disturb(msgspec.Struct, tag="disturb", frozen=True):
    """Stall or reset some connections on these links. None ends that, and every stall."""

    number: int
    links: tuple[Link, ...]
    how: Disturbance | None


class Report(msgspec.Struct, tag="report", frozen=True):
    """Request the traffic statistics."""

    number: int


class Watch(msgspec.Struct, tag="watch", frozen=True):
    """Look for traffic that bypasses the proxy from now on, and request what has been found."""

    number: int


class Trace(msgspec.Struct, tag="trace", frozen=True):
    """Begin an empty trace, and set a trap if there are *keys*."""

    number: int
    keys: tuple[MessageKey, ...] = ()
    silence: Party | None = None


class Traced(msgspec.Struct, tag="traced", frozen=True):
    """Request the messages of the trace."""

    number: int


class Caught(msgspec.Struct, tag="caught", frozen=True):
    """Respond as soon as the trap has caught a message, or else after *seconds*."""

    number: int
    seconds: float


class ReleaseTrap(msgspec.Struct, tag="release", frozen=True):
    """Remove the trap, and treat what it has stopped as *how* says."""

    number: int
    how: Release


class EndTrace(msgspec.Struct, tag="end-trace", frozen=True):
    """Stop tracing, and deliver what is trapped."""

    number: int


TraceCommand: TypeAlias = Trace | Traced | Caught | ReleaseTrap | EndTrace

Command: TypeAlias = (
    Add
    | Point
    | Starting
    | Running
    | Withdraw
    | Vanish
    | Disconnect
    | Cut
    | Heal
    | Delay
    | Lose
    | Disturb
    | Report
    | Watch
    | TraceCommand
)


class Placement(msgspec.Struct, frozen=True):
    """The address of a node, the ports that others dial, and the ports that the node binds.

    *prefix* goes before each of the node's commands.
    """

    host: str
    public: tuple[int, ...]
    listen: tuple[int, ...] = ()
    prefix: tuple[str, ...] = ()

    @property
    def address(self) -> str:
        """The host:port of the first public port."""
        return f"{self.host}:{self.public[0]}"


class Bypass(msgspec.Struct, frozen=True):
    """The node *source* has connected directly to *port* of the node *target*.

    *source* is None for an open UDP port, because the kernel does not know who sends to it.
    """

    source: str | None
    target: str
    port: int
    is_udp: bool


class Started(msgspec.Struct, frozen=True):
    """The first line that the proxy prints. `error` explains why it did not start, if so."""

    placements: dict[str, Placement]
    cannot_cut: str | None = None
    error: str | None = None


class Response(msgspec.Struct, frozen=True, omit_defaults=True):
    """The response to the command with the same `number`.

    `error` explains why the command failed, if it did. `placement` responds to `Add`,
    `bypasses` to `Watch`, `messages` to `Traced`, and `caught` to `Caught` and `ReleaseTrap`.
    `connections` counts those that `Vanish` or `Disconnect` has hit.
    """

    number: int
    error: str | None = None
    placement: Placement | None = None
    report: ProxyReport | None = None
    bypasses: tuple[Bypass, ...] = ()
    messages: tuple[Message, ...] = ()
    caught: MessageKey | None = None
    connections: int = 0


LINE_BYTES_MAX: Final = 16 << 20
"""The maximum length of a command or response line."""

encoder: Final = msgspec.json.Encoder()
command_decoder: Final = msgspec.json.Decoder(Command)
response_decoder: Final = msgspec.json.Decoder(Response)
started_decoder: Final = msgspec.json.Decoder(Started)
