"""The links to cut for each shape of partition."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from jepsen_lite.machine.proxy.links import CLIENTS, Link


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
