"""The worlds (bounded cluster models) that are explored, each with small and large bounds.

The tests use the small bounds, and `make worlds` the large ones. No world has more than four nodes
or a clock, and only `any_budget` has more than one entry in a request.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from tests.verification.state_explorer.bounds import ELECTIONS, PRE_VOTES, Allowance, Bounds


@dataclass(frozen=True, slots=True)
class SmallWorld:
    """A bounded cluster model: its description, and its small and large bounds."""

    about: str
    small: Bounds
    large: Bounds

    def bounds(self, bound: str) -> Bounds:
        """Return the small or the large bounds, as chosen by *bound*."""
        return self.large if bound == "large" else self.small


WORLDS: dict[str, SmallWorld] = {}
"""The worlds, by name."""


def _world(make: Callable[[], tuple[Bounds, Bounds]]) -> Callable[[], tuple[Bounds, Bounds]]:
    name = make.__name__.replace("_", "-")
    WORLDS[name] = SmallWorld(make.__doc__ or "", *make())
    return make


@_world
def election() -> tuple[Bounds, Bounds]:
    """Three nodes, where every message of a campaign, including pre-votes, is a separate event.

    Small: one term and one crash. Large: two terms, in which any node may campaign repeatedly, with
    symmetry reduction.
    """
    small = Bounds(start="cluster n1 n2 n3", terms=2, at_once=(), allowance=Allowance(crashes=1))
    return small, replace(small, terms=3, symmetric=True, allowance=Allowance())


@_world
def replication() -> tuple[Bounds, Bounds]:
    """Three nodes and a command, where appends and responses may be late, lost or duplicated.

    A whole election is a single transition. Small: one leader, a command and a crash. Large: two
    terms and a command, without symmetry reduction.
    """
    small = Bounds(start="cluster n1 n2 n3", terms=2, allowance=Allowance(proposals=1, crashes=1))
    large = replace(small, terms=3, allowance=Allowance(proposals=1))
    return small, large


@_world
def durability() -> tuple[Bounds, Bounds]:
    """A disk with up to three pending writes, and an entry that its leader has lost.

    n1 led term 2 and crashed before its first entry was durable. That entry is still in flight to
    n2 and n3, and the disk of n3 is slow. The whole pre-vote phase is a single transition. Small:
    one more term. Large: also a crash, which any prefix of the writes may survive.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3
        slow n1 n3
        campaign n1
        deliver n1 -> n2
        deliver n2 -> n1
        flush n1
        deliver n1 -> n2
        deliver n2 -> n1
        crash n1
        restart n1
        fast n1
        """,
        terms=3,
        writes=3,
        at_once=PRE_VOTES,
    )
    return small, replace(small, allowance=Allowance(crashes=1))


@_world
def figure_8() -> tuple[Bounds, Bounds]:
    """The paper's Figure 8 with three servers: an entry of an older term on a majority.

    A whole election is a single transition. Small: one more term, starting from part (b) of the
    figure. Large: three terms, starting from a new cluster, without symmetry reduction.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3
        log n1 1:1 2:2 term 3
        log n2 1:1 2:3 term 3
        log n3 1:1 term 3
        """,
        terms=4,
    )
    return small, replace(small, start="cluster n1 n2 n3", terms=4)


@_world
def membership() -> tuple[Bounds, Bounds]:
    """The voters change from {n1, n2, n3} to {n1, n4}, after n4 has caught up as a learner.

    A whole election is a single transition. Small: one change and one election. Large: the change
    may be to {n2, n3} instead.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3 spare n4
        elect n1
        configure n1 n1,n2,n3 learners n4
        stabilize
        expire n1 heartbeat
        stabilize
        """,
        terms=3,
        wanted=(("n1", "n4"),),
        allowance=Allowance(changes=1),
    )
    return small, replace(small, wanted=(("n1", "n4"), ("n2", "n3")))


@_world
def promotion() -> tuple[Bounds, Bounds]:
    """An interrupted promotion has left the best log on the learner n4, which may have to lead.

    Only n1 has the joint configuration, and n2 has sent the first entry of term 3 only to n4.
    Small: n1 campaigns for one more term. Large: also a crash.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3 spare n4
        elect n1
        configure n1 n1,n2,n3 learners n4
        stabilize
        expire n1 heartbeat
        stabilize
        configure n1 n1,n2,n3,n4
        drop
        expire n3 stickiness
        campaign n2
        deliver n2 -> n3
        deliver n3 -> n2
        deliver n2 -> n3
        deliver n3 -> n2
        deliver n2 -> n4
        expire n1 heartbeat
        deliver n1 -> n4
        deliver n4 -> n1
        drop
        """,
        terms=4,
        candidates=("n1",),
    )
    return small, replace(small, allowance=Allowance(crashes=1))


@_world
def snapshot() -> tuple[Bounds, Bounds]:
    """A leader has compacted entries that n3 lacks. Snapshots arrive, are duplicated or are lost.

    n3 was cut off when n1 was elected. Small: one term, a command, a snapshot and a heartbeat.
    Large: also another snapshot, another heartbeat and a crash.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3
        elect n1 n2
        """,
        terms=2,
        allowance=Allowance(proposals=1, snapshots=1, heartbeats=1),
    )
    more = Allowance(proposals=1, snapshots=2, heartbeats=2, crashes=1)
    return small, replace(small, allowance=more)


@_world
def reads() -> tuple[Bounds, Bounds]:
    """Reads on a leader that does not know that it has been deposed.

    A read must see every write that was acknowledged before it started. Small: n1 leads term 2 with
    a round of heartbeats in flight, and n2 has been elected; a command and a read follow. Large:
    the same, but starting before that election, in which only n2 may campaign.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3
        elect n1
        read n1
        deliver n1 -> n2
        elect n2 n3
        """,
        terms=3,
        allowance=Allowance(reads=1, proposals=1),
    )
    earlier = """
        cluster n1 n2 n3
        elect n1
        read n1
        deliver n1 -> n2
        """
    return small, replace(small, start=earlier, candidates=("n2",))


@_world
def follower_reads() -> tuple[Bounds, Bounds]:
    """Reads on a follower, whose requests and responses may be late, lost or duplicated.

    n1 leads term 2, and has answered one read index request of n2. Small: a command, another read
    on n2 or on the leader, one more round of heartbeats and a crash. Large: two reads.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3
        elect n1
        read n2
        deliver n2 -> n1
        drop n1 -> n2
        deliver n1 -> n3
        deliver n3 -> n1
        """,
        terms=2,
        readers=("n2",),
        rounds=2,
        allowance=Allowance(reads=1, proposals=1, crashes=1),
    )
    return small, replace(small, allowance=Allowance(reads=2, proposals=1, crashes=1))


_LEASES = Bounds(
    start="""
    cluster n1 n2 n3 lease
    elect n1
    """,
    terms=3,
    candidates=("n2",),
    at_once=PRE_VOTES,
)


@_world
def lease_restart() -> tuple[Bounds, Bounds]:
    """n1 acquires a lease, while n2 campaigns and any node restarts.

    Small: a read and a crash, and a whole election is a single transition. Large: late votes.
    """
    large = replace(_LEASES, allowance=Allowance(reads=1, crashes=1))
    return replace(large, at_once=ELECTIONS), large


@_world
def lease_transfer() -> tuple[Bounds, Bounds]:
    """n1 acquires a lease before, during or after a transfer to n2, which may time out.

    Small: a read and a transfer. Large: also a crash.
    """
    small = replace(_LEASES, allowance=Allowance(reads=1, transfers=1))
    return small, replace(small, allowance=Allowance(reads=1, transfers=1, crashes=1))


@_world
def lease_members() -> tuple[Bounds, Bounds]:
    """n1 acquires a lease while it makes n2 the only voter, whose timers the driver shortens.

    There are two voters, and the disk of n1 is slow. Small: a read and a crash, starting when n1
    has stored the joint configuration. Large: starting before the change.
    """
    small = Bounds(
        start="""
        cluster n1 n2 lease
        elect n1
        configure n1 n2
        slow n1
        """,
        terms=3,
        writes=1,
        candidates=("n2",),
        allowance=Allowance(reads=1, crashes=1),
    )
    earlier = """
        cluster n1 n2 lease
        elect n1
        slow n1
        """
    more = replace(small.allowance, changes=1)
    return small, replace(small, start=earlier, wanted=(("n2",),), allowance=more)


@_world
def any_budget() -> tuple[Bounds, Bounds]:
    """Each append gets any budget, whether n1 is probing n2 or pipelining to it.

    An append to n2 was lost. Small: a command and a heartbeat. Large: also a crash.
    """
    small = Bounds(
        start="""
        cluster n1 n2 batch 8
        elect n1
        propose n1
        drop
        """,
        terms=2,
        allowance=Allowance(proposals=1, heartbeats=1),
        any_decisions=True,
    )
    return small, replace(small, allowance=replace(small.allowance, crashes=1))


@_world
def any_retention() -> tuple[Bounds, Bounds]:
    """Any node takes a snapshot and keeps its entries from any index, while n3 lacks them.

    Small: two snapshots, a heartbeat and a crash. Large: a third snapshot and a second crash.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3 trailing_entries=0
        elect n1 n2
        """,
        terms=2,
        allowance=Allowance(snapshots=2, heartbeats=1, crashes=1),
        any_decisions=True,
    )
    return small, replace(small, allowance=Allowance(snapshots=3, heartbeats=1, crashes=2))


@_world
def any_step_down() -> tuple[Bounds, Bounds]:
    """A leader steps down at any moment, and n2 sits out any of its election timeouts.

    Every message of a campaign is a separate event. Small: one more term and a quorum check. Large:
    also a crash.
    """
    small = Bounds(
        start="""
        cluster n1 n2 n3
        elect n1
        """,
        terms=3,
        candidates=("n2",),
        at_once=(),
        allowance=Allowance(quorum_checks=1),
        any_decisions=True,
    )
    return small, replace(small, allowance=Allowance(quorum_checks=1, crashes=1))
