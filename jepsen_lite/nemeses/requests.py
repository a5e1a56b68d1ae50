"""The kinds of fault that hit requests in flight, at every node.

A node is idle most of the time, so an ordinary fault falls between two requests. These kinds pick
single messages, or first slow the links down until every client is in the middle of a request.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Final

from jepsen_lite.machine.proxy.links import CLIENTS, STALL_SECONDS_MAX, Disturbance, Link
from jepsen_lite.nemeses.effects import messages_hit
from jepsen_lite.nemeses.faults import DELAY_SECONDS, Cut, Delay, Disturb, Kill, links_between
from jepsen_lite.nemeses.faults.links import LATE_EVERY, LOST
from jepsen_lite.nemeses.inject import ActiveFault
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.nemeses.reach import between_roles, carries_load
from jepsen_lite.nemeses.series import Series
from jepsen_lite.outcome.gaps import Gap, GapCode

REORDERED: Final = Disturbance(every=6, seconds=0.2, resets=False)
"""These stalls are shorter than most timeouts, so a late message is still acted on."""

RESTARTS_FACTOR: Final = 4.0
"""After this many durations of a fault, a turn restarts the peers of no further nodes."""

TRAFFIC_SECONDS: Final = 2.0
"""How long a fault may wait for a message to hit, if it would otherwise be shorter."""


async def _lose_responses(series: Series) -> None:
    """Reset connections in place of a message: first those of clients, then those of nodes."""
    clients, peers = await _used_links(series)
    await _disturb(series, [link for link in clients if link.target == CLIENTS], LOST, 1 / 3)
    peers = peers or (await _used_links(series))[1]  # They may have begun to talk by now.
    await _disturb(series, peers, LOST, 1 / 3)


async def _deliver_late(series: Series) -> None:
    """Stall single connections, often until their callers have given up and sent newer requests."""
    seconds = min(2 * series.observer.operation_seconds, series.seconds, STALL_SECONDS_MAX)
    clients, peers = await _used_links(series)
    for links in (clients, peers):
        await _disturb(series, links, Disturbance(LATE_EVERY, seconds, resets=False), 3 / 4)
    await _disturb(series, peers, REORDERED, 1 / 3 if series.cluster.names_leader else 1)


async def _disturb(series: Series, links: Sequence[Link], how: Disturbance, share: float) -> None:
    """Disturb *links*. If chance spares a pair of roles that talk, then hit its next message."""
    if not links:
        return
    roles = series.cluster.roles
    active = await _hit_messages(series, links, how, share)
    hit = {
        between_roles(link, roles)
        for record in series.journal.closed
        if record.kind == series.kind
        for link in record.bit.links_hit or ()
    }
    spared: dict[Link, list[Link]] = {}
    for link in links:
        is_used = active.before and active.before.of(link).bytes_passed
        if is_used and carries_load(link, roles) and between_roles(link, roles) not in hit:
            spared.setdefault(between_roles(link, roles), []).append(link)
    for alike in spared.values():
        await _hit_messages(series, alike, replace(how, every=1), 0)


async def _hit_messages(
    series: Series, links: Sequence[Link], how: Disturbance, share: float
) -> ActiveFault:
    cluster = series.cluster
    nodes = [
        node for node in series.nodes if any(node in {one.source, one.target} for one in links)
    ]
    async with series.fault(series.kind, Disturb(tuple(links), how), nodes) as active:
        await series.hold(share)
        while active.before and cluster.now() < active.record.begin_ns + TRAFFIC_SECONDS * 1e9:
            if messages_hit(links, active.before, await cluster.proxy.report()):
                break
            await series.hold(1 / 12)
        if not share:  # The end of the fault would cut the stall short.
            await asyncio.sleep(how.seconds / 2)
    await series.recovery()
    return active


async def _cut_each(series: Series) -> None:
    """Hold back what each node sends to its peers, and deliver it after they have moved on."""
    for node in await _in_turn(series):
        shares = (
            (1 / 8,) if _is_follower(series, node) else (1 / 8, min(2 / 3, 2 / len(series.nodes)))
        )
        for share in shares:
            async with _mid_request(series) as (_, peers):
                if links := tuple(link for link in peers if link.source == node):
                    async with series.fault(series.kind, Cut(links, resets=()), (node,)):
                        await series.hold(share)
            await series.recovery()


async def _kill_each(series: Series) -> None:
    """Restart each node, and then its peers, while what it has just sent has not arrived."""
    nodes = await _in_turn(series)
    end_ns = series.cluster.now() + RESTARTS_FACTOR * series.seconds * 1e9
    for node in nodes:
        await _restart(series, (node,), sender=node)
    if len(nodes) > 2:  # With two nodes, each one's peer has just been restarted.
        for node in await _in_turn(series):
            if not _is_follower(series, node):
                await _restart(series, tuple(one for one in nodes if one != node), sender=node)
                if series.cluster.now() > end_ns:
                    break


async def _restart(series: Series, nodes: tuple[str, ...], sender: str) -> None:
    async with _mid_request(series) as (clients, peers):
        is_killed = sender in nodes
        links = tuple(one for one in peers + clients * is_killed if one.source == sender)
        cut = Cut(links, resets=links * is_killed)
        async with _if_any(series, "cut-mid-request", cut, (sender,)):
            await asyncio.sleep(DELAY_SECONDS[1])  # The next message of any request is sent.
            async with series.fault(series.kind, Kill(nodes)):
                pass
            await series.hold(1 / 15)  # A retry should find the new process.
    await series.recovery()
    await series.gate.readiness(series.seconds, restart=False)


@asynccontextmanager
async def _mid_request(series: Series) -> AsyncIterator[tuple[list[Link], list[Link]]]:
    """Slow the links down from shortly before the block. Yield the `_used_links`."""
    clients, peers = await _used_links(series, notes=False)
    delay = Delay(tuple((link, DELAY_SECONDS[1]) for link in peers or clients))
    async with _if_any(series, "slow", delay, series.nodes):
        await series.hold(series.rng.uniform(1 / 30, 1 / 12))
        yield clients, peers


@asynccontextmanager
async def _if_any(
    series: Series, name: str, fault: Cut | Delay, target: Sequence[str]
) -> AsyncIterator[None]:
    """Keep *fault* active during the block, unless it has no links."""
    if fault.affected_links:
        async with series.fault(name, fault, target):
            yield
    else:
        yield


async def _used_links(series: Series, *, notes: bool = True) -> tuple[list[Link], list[Link]]:
    """Return the links of clients and the links between nodes, if that sort has carried traffic."""
    report = await series.cluster.proxy.report()
    used = [one.link for one in report.links if one.bytes_passed]
    clients = [link for link in used if CLIENTS in {link.source, link.target}]
    if notes and not clients:
        series.gap = Gap(
            GapCode.OUT_OF_REACH,
            series.kind,
            "no client used the public ports, so no client's link was hit",
            "connect the clients to node.public, or leave out the fault",
        )
    return clients, list(links_between(series.nodes)) if len(used) > len(clients) else []


async def _in_turn(series: Series) -> list[str]:
    """Return all nodes in a random order, but the leader last, so that it is hit only once."""
    await series.await_leader()
    nodes, leader = series.rng.sample(series.nodes, len(series.nodes)), series.cluster.leader()
    return sorted(nodes, key=lambda node: node == leader)


def _is_follower(series: Series, node: str) -> bool:
    roles, leader = series.cluster.roles, series.cluster.leader()
    return leader is not None and node != leader and roles.get(node) == roles.get(leader)


# They are not on the network's track, because they mean something even if other traffic leaks.
_kind: Final = partial(series_kind, optional=True)

LOST_RESPONSE: Final = _kind("lost-response", _lose_responses)
LATE_REQUEST: Final = _kind("late-request", _deliver_late)
CUT_MID_REQUEST: Final = _kind("cut-mid-request", _cut_each)
KILL_MID_REQUEST: Final = _kind("kill-mid-request", _kill_each)
