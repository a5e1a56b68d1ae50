"""Value types for faults and membership changes, and functions that list the links to cut."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from random import Random
from typing import Final, TypeAlias, assert_never

import msgspec

from jepsen_lite.machine.disks.values import Trouble
from jepsen_lite.machine.proxy.links import CLIENTS, Disturbance, Fate, Link
from jepsen_lite.nemeses.messages.record import Aim

DELAY_SECONDS: Final = (0.01, 0.05)
"""The minimum and maximum delay of a slow link. Both are well below any election timeout."""

GRACE_SECONDS: Final = 10.0
"""How long a node may take to exit in a graceful restart. Docker and supervisord allow as much."""


class Kill(msgspec.Struct, frozen=True, tag=True):
    """Send SIGKILL to all *nodes* at once. They are restarted when the fault ends."""

    nodes: tuple[str, ...]


class Terminate(Kill, frozen=True, tag=True):
    """Send SIGTERM to *nodes*, and kill those that have not exited after *grace* seconds."""

    grace: float = GRACE_SECONDS


class Pause(msgspec.Struct, frozen=True, tag=True):
    """Freeze *nodes* with SIGSTOP. They are resumed when the fault ends."""

    nodes: tuple[str, ...]


class BreakDisk(msgspec.Struct, frozen=True, tag=True):
    """Make the disk of *node* fail. The node must exit, and is restarted when the fault ends."""

    node: str


class PowerLoss(msgspec.Struct, frozen=True, tag=True):
    """Cut the power of all *nodes* at once. They are restarted when the fault ends.

    If *syncs* is a number, each disk completes that many more syncs, and the later ones are still
    waiting when the power goes off. *seed* decides which unsynced changes survive.
    """

    nodes: tuple[str, ...]
    seed: int = 0
    syncs: int | None = None


class DiskTrouble(msgspec.Struct, frozen=True, tag=True):
    """Make the disk of *node* misbehave. The node may exit, unless the disk is only slow."""

    node: str
    trouble: Trouble


class BitFlip(msgspec.Struct, frozen=True, tag=True):
    """Kill *node*, flip a bit of its data, and restart it. *seed* chooses the bit."""

    node: str
    seed: int = 0


class ClockJump(msgspec.Struct, frozen=True, tag=True):
    """Move the wall clock of each node in *seconds*, which holds (node, offset) pairs."""

    seconds: tuple[tuple[str, float], ...]


class Cut(msgspec.Struct, frozen=True, tag=True):
    """Cut *links*: the proxy holds back all data that is sent over them.

    When the fault ends, each link in *resets* drops its held data and resets its connections. The
    other links deliver their held data. If *resets* is None, the links to reset are chosen at
    random.
    """

    links: tuple[Link, ...]
    resets: tuple[Link, ...] | None = None


class Delay(msgspec.Struct, frozen=True, tag=True):
    """Delay all traffic on the links in *seconds*, which holds (link, delay) pairs."""

    seconds: tuple[tuple[Link, float], ...]


class Loss(msgspec.Struct, frozen=True, tag=True):
    """Drop each message on *links* with the given *probability*."""

    links: tuple[Link, ...]
    probability: float


class Disturb(msgspec.Struct, frozen=True, tag=True):
    """Stall or reset single connections on *links*, while the others work."""

    links: tuple[Link, ...]
    how: Disturbance


class AtMessage(Kill, frozen=True, tag=True):
    """Do what *aim* says to the message that is trapped on *link*. *nodes* may be empty."""

    aim: Aim
    link: Link


class Custom(msgspec.Struct, frozen=True, tag=True):
    """Apply the fault *name*, which the target defines, to *node*."""

    name: str
    node: str


class Transfer(msgspec.Struct, frozen=True, tag=True):
    """Ask the leader *node* to hand leadership to *to*. If *to* is None, the leader chooses."""

    node: str
    to: str | None = None


DiskFault: TypeAlias = PowerLoss | DiskTrouble | BitFlip
"""The faults that need the disks of `jepsen_lite.machine.disks`."""

LinkFault: TypeAlias = Cut | Delay | Loss | Disturb

Fault: TypeAlias = Kill | Pause | BreakDisk | DiskFault | ClockJump | LinkFault | Custom | Transfer


def stopped_nodes(fault: Fault) -> tuple[str, ...]:
    """Return the nodes whose processes *fault* stops, so that they are unavailable."""
    match fault:
        case Kill(nodes) | Pause(nodes) | PowerLoss(nodes):
            return nodes
        case BreakDisk(node) | DiskTrouble(node) | BitFlip(node):
            return (node,)
        case ClockJump() | Cut() | Delay() | Loss() | Disturb() | Custom() | Transfer():
            return ()
        case _:
            assert_never(fault)


def cut_by(fault: Fault) -> tuple[Link, ...]:
    """Return the links that *fault* cuts. Delayed links do not count."""
    return fault.links if isinstance(fault, Cut) else ()


def draw_fates(fault: Fault, rng: Random) -> dict[Link, Fate]:
    """Decide in advance whether each cut link delivers or drops its held data when it heals."""
    if isinstance(fault, Cut) and fault.resets is not None:
        return {link: Fate.RESET if link in fault.resets else Fate.DELIVER for link in fault.links}
    return {link: rng.choice(tuple(Fate)) for link in cut_by(fault)}


def with_fates(fault: Fault, fates: dict[Link, Fate]) -> Fault:
    """Return a copy of *fault* that records how each cut link heals, according to *fates*.

    A replay of the copy then heals the links in the same way.
    """
    if not isinstance(fault, Cut):
        return fault
    return Cut(fault.links, tuple(link for link, fate in fates.items() if fate is Fate.RESET))


def describe_undo(fault: Fault, fates: dict[Link, Fate]) -> str:
    """Return human-readable instructions for undoing *fault*."""
    match fault:
        case AtMessage(link=link, nodes=()):
            return f"release the message on {link}"
        case Kill(nodes) | PowerLoss(nodes):
            return f"restart {', '.join(nodes)}"
        case Pause(nodes):
            return f"resume {', '.join(nodes)}"
        case BreakDisk(node) | DiskTrouble(node) | BitFlip(node):
            return f"repair the disk of {node} and restart the node"
        case ClockJump(seconds):
            return "set the clock right on " + ", ".join(node for node, _ in seconds)
        case Cut():
            return "heal " + ", ".join(f"{link} {fate.value}" for link, fate in fates.items())
        case Delay(seconds):
            return "remove the delay on " + ", ".join(str(link) for link, _ in seconds)
        case Loss(links) | Disturb(links):
            verb = "dropping" if isinstance(fault, Loss) else "disturbing"
            return f"stop {verb} messages on " + ", ".join(map(str, links))
        case Custom(name, node):
            return f"let the target undo {name} of {node}"
        case Transfer():
            return "nothing: a leadership transfer is not undone"
        case _:
            assert_never(fault)


# Membership changes.


class Replace(msgspec.Struct, frozen=True, tag=True):
    """Kill *node* permanently, remove it during a network partition, and add a replacement."""

    node: str


class Join(msgspec.Struct, frozen=True, tag=True):
    """Add a new node, so that the cluster grows by one member."""


class RemoveLeader(msgspec.Struct, frozen=True, tag=True):
    """Remove the leader, *node*. Replace it if the cluster falls below its original size."""

    node: str


MemberChange: TypeAlias = Replace | Join | RemoveLeader
"""A change to the cluster's membership.

The harness eventually undoes a fault, but it always completes a membership change. Completing the
change is always safe and leaves the cluster intact.
"""


def describe_steps(change: MemberChange) -> str:
    """Return human-readable instructions for completing *change* if it is interrupted."""
    match change:
        case Replace(node):
            return f"remove {node}, delete its data, add a new node"
        case Join():
            return "wait until the new node is a voter, then remove one member"
        case RemoveLeader(node):
            return f"remove {node}, delete its data, add a new node if the cluster is too small"
        case _:
            assert_never(change)


# The following functions return the links to cut for each type of partition.


def links_between(nodes: Iterable[str]) -> tuple[Link, ...]:
    """Return every directed link between two of *nodes*."""
    ends = tuple(nodes)
    return tuple(Link(one, other) for one in ends for other in ends if one != other)


def isolation(node: str, nodes: Iterable[str]) -> tuple[Link, ...]:
    """Return the links in both directions between *node* and its peers.

    Links to clients are not included.
    """
    return tuple(link for link in links_between(nodes) if node in {link.source, link.target})


def inbound_links(node: str, nodes: Iterable[str]) -> tuple[Link, ...]:
    """Return the links from the other nodes to *node*. Cutting them still lets *node* send."""
    return tuple(link for link in links_between(nodes) if link.target == node)


def outbound_links(node: str, nodes: Iterable[str]) -> tuple[Link, ...]:
    """Return the links from *node* to the other nodes. Cutting them still lets *node* receive."""
    return tuple(link for link in links_between(nodes) if link.source == node)


def halves(side: Collection[str], nodes: Iterable[str]) -> tuple[Link, ...]:
    """Return the links in both directions between the nodes in *side* and all other nodes."""
    return tuple(
        link for link in links_between(nodes) if (link.source in side) != (link.target in side)
    )


def bridge(side: Collection[str], middle: str, nodes: Iterable[str]) -> tuple[Link, ...]:
    """Return the links of `halves`, except that the node *middle* can still reach both sides."""
    return halves(side, (node for node in nodes if node != middle))


def client_cut(node: str) -> tuple[Link, ...]:
    """Return the links in both directions between *node* and the clients."""
    return (Link(CLIENTS, node), Link(node, CLIENTS))
