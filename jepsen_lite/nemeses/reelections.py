"""The kinds of fault that make a node with an unusual log the leader.

A follower's state is invisible to clients, so the damage shows only once that node leads. Only in a
cluster of three nodes can a partition decide who wins an election. In a larger one, it takes luck.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import count
from typing import Final

from jepsen_lite.nemeses.faults import (
    DELAY_SECONDS,
    Cut,
    Delay,
    client_cut,
    isolation,
    links_between,
)
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.observer import note
from jepsen_lite.nemeses.obstacles import series_kind
from jepsen_lite.nemeses.series import Series, elect_with_a_lagging_voter, severed
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap, GapCode

MISSED_WRITES: Final = 1000
ABSENCE_FACTOR: Final = 6.0
"""A lagging node misses this many writes, but stays away for at most this many fault lengths."""

ELECTIONS_MAX: Final = 3
"""How many elections are held to get the wanted leader."""

RIVALRIES: Final = 3

_REMEDY: Final = "use three nodes, with which a partition decides who is elected"


async def lead_after_absence(series: Series) -> None:
    """Cut a follower off until it is likely to need a snapshot. Let it catch up, and then lead."""
    cluster, leader = series.cluster, await series.leader()
    voters = [node for node in series.nodes if cluster.roles.get(node) == cluster.roles.get(leader)]
    absent = series.rng.choice([node for node in voters if node != leader] or voters)
    # Its clients are cut off too, or their quick failures would use up much of the rate limit.
    links = (*isolation(absent, series.nodes), *client_cut(absent))
    async with series.fault(series.kind, Cut(links, resets=links), (absent,)) as active:
        missed = await series.observer.writes(MISSED_WRITES, ABSENCE_FACTOR * series.seconds)
        note(active, writes_missed=missed)
    for elections in count():
        await series.recovery()
        await series.hold(1 / 3)
        if await series.leader() == absent:
            return
        if elections == ELECTIONS_MAX:
            reason = "the node that had been cut off did not become the leader"
            series.gap = Gap(GapCode.METHOD_LIMIT, series.kind, reason, _REMEDY)
            return
        await elect_with_a_lagging_voter(series, favorite=absent)


def longer_absences(faults: Iterable[FaultRecord]) -> Iterator[Gap]:
    """Yield how far `lagging-leader` went, because only the user knows when a snapshot is due."""
    if counts := [one.bit.writes_missed for one in faults if one.bit.writes_missed is not None]:
        yield Gap(
            GapCode.METHOD_LIMIT,
            f"a follower that misses more than {max(counts):,} writes",
            "lagging-leader cannot see whether that was enough to need a snapshot",
            "set the system's snapshot interval well below that number",
        )


async def alternate_rivals(series: Series) -> None:
    """Play Figure 3.7 of the dissertation, in which an entry on a majority is still overwritten."""
    has_alternated = False
    for _ in range(RIVALRIES):
        leaders = await _replace_leaders(series)
        has_alternated |= len(leaders) == 4 and leaders[:2] == leaders[2:]
        await series.recovery()
        await series.hold(1 / 6)
        if len(leaders) < 4:
            break
    if not has_alternated:
        reason = "the two leaders were not elected again in turn"
        series.gap = Gap(GapCode.METHOD_LIMIT, series.kind, reason, _REMEDY)


async def _replace_leaders(series: Series) -> list[str]:
    """Replace the leader three times. Return each leader, as long as there is a new one.

    The first two take writes that they cannot replicate. After that, clients only read, because a
    single new write would commit the older ones.
    """
    leaders = [await series.leader()]
    if (second := await _isolate_successor(series, leaders[0])) is None:
        return leaders
    leaders.append(second)
    await _separate_all(series, only_reads=True)
    for share in (1 / 3, 1 / 6):
        cut = severed(leaders[-1], series)
        async with series.fault(series.kind, cut, leaders[-1:], only_reads=True) as active:
            if (successor := await series.election(active)) is None:
                break
            leaders.append(successor)
            await series.hold(share)
    return leaders


async def _isolate_successor(series: Series, leader: str) -> str | None:
    """Isolate *leader*. Return its successor, once that has taken some writes in isolation too."""
    delays = tuple((link, DELAY_SECONDS[1]) for link in links_between(series.nodes))
    async with series.fault("slow", Delay(delays), series.nodes):
        await series.acknowledgement()
        async with series.fault(series.kind, severed(leader, series), (leader,)) as active:
            successor = await series.election(active)
        await _separate_all(series, only_reads=False)
    return successor


async def _separate_all(series: Series, *, only_reads: bool) -> None:
    """Let clients reach the nodes for a moment, in which no node can reach another."""
    links = links_between(series.nodes)
    cut = Cut(links, resets=links)
    async with series.fault(series.kind, cut, series.nodes, only_reads=only_reads):
        await series.hold(1 / 12)


LAGGING_LEADER: Final = series_kind("lagging-leader", lead_after_absence, Track.NETWORK)
RIVAL_LEADERS: Final = series_kind("rival-leaders", alternate_rivals, Track.NETWORK)
