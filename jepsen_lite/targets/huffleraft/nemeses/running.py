"""Run the general nemesis on huffleraft, with its policy and the series that only it has."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from jepsen_lite.machine.cluster.interface import ClusterNotReady
from jepsen_lite.nemeses.faults import MemberChange, Pause, Transfer
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.nemesis import Nemesis, NemesisOutcome
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.rounds import Pace
from jepsen_lite.nemeses.series import Series, severed
from jepsen_lite.nemeses.stages import run_stages
from jepsen_lite.nemeses.tracks import Track, spare
from jepsen_lite.targets.huffleraft.nemeses.effects import RaftWitness, fell_behind
from jepsen_lite.targets.huffleraft.nemeses.forgetting import FORGET_CONNECTIONS, SILENT_SECONDS
from jepsen_lite.targets.huffleraft.nemeses.kinds import (
    DEFAULT_KINDS,
    DEFAULT_POWER_LOSSES,
    TRANSFER_LEADER,
)
from jepsen_lite.targets.huffleraft.nemeses.member_changes import (
    can_cut_during_removal,
    change_members,
)
from jepsen_lite.targets.huffleraft.nemeses.members import WantedMembers
from jepsen_lite.targets.huffleraft.nemeses.policy import NO_RETURN, RaftPolicy
from jepsen_lite.workload.activity import Activity

FAILOVER_SECONDS: Final = 8.0
"""How long a fault may wait for a new leader. On a busy host, that takes many election timeouts."""

OUTDATE_SECONDS: Final = 40.0
"""The maximum extra time to keep a node isolated while waiting for it to need a snapshot.

The node needs a snapshot only after the leader has committed enough writes, and other faults can
slow those writes down considerably.
"""

INSTALL_SECONDS: Final = 5.0
"""How long to wait for a reconnected node to install the snapshot that it needs."""


class RaftNemesis(Nemesis):
    """Injects faults of the given *kinds* into huffleraft, for at least *time_limit* seconds.

    It continues past the limit until *is_enough* returns True, and until the *owed* kinds have had
    an effect. In any case, no fault starts after `most * time_limit` seconds. If *recovers* is
    true, the gap after a fault that left no quorum starts only once there is a leader. A run with
    few kinds could otherwise spend all its time without one. The clients' *activity* times the
    faults that wait for a write.

    If `run` is cancelled, the active faults are undone. An incomplete membership change stays
    pending in *members*, and the caller should call `members.finish` after healing all faults.
    """

    def __init__(
        self,
        members: WantedMembers,
        journal: Journal,
        kinds: Sequence[Kind],
        *,
        seed: int,
        time_limit: float,
        most: float,
        owed: Collection[Kind],
        recovers: bool,
        is_enough: Callable[[], bool],
        activity: Activity | None,
        pace: Pace | None = None,
    ) -> None:
        cluster = self._raft = members.cluster
        policy = RaftPolicy(
            members,
            journal,
            owed={kind.name for kind in owed},
            wants_snapshots=any(kind.outdates for kind in kinds),
            recovers=recovers,
            is_crowded={*DEFAULT_KINDS, *DEFAULT_POWER_LOSSES} <= set(owed),
        )
        during_cut = can_cut_during_removal(kinds, policy.size)

        def with_series(kind: Kind) -> Kind:
            if kind.track is Track.MEMBERS:
                return replace(kind, series=partial(_change, kind, policy, members, during_cut))
            if kind is TRANSFER_LEADER:
                return replace(kind, series=partial(_transfer, policy))
            return replace(kind, series=partial(_outdate, kind, policy)) if kind.outdates else kind

        super().__init__(
            cluster,
            journal,
            [with_series(kind) for kind in kinds],
            seed=seed,
            time_limit=time_limit,
            pace=pace or Pace.of(cluster.config.election_timeout),
            most=most,
            is_enough=is_enough,
            activity=activity,
            expected=Expectations(
                failover_seconds=FAILOVER_SECONDS if spare(policy.size) else None,
                await_ready=cluster.why_unready,
                is_one_group=True,
            ),
            policy=policy,
        )
        usable = {kind.name for kind in self.kinds}
        self._unusable = tuple(kind.name for kind in kinds if kind.name not in usable)

    async def run(self) -> NemesisOutcome:
        """Inject the faults. Raise `ProxyFailed` if the proxy fails.

        Raise `ClusterNotReady` if a node does not come back after a power loss, or if the cluster
        does not recover from a fault that was alone.
        """
        outcome = await super().run()
        if self._raft.no_recovery is not None:
            raise ClusterNotReady(NO_RETURN)
        return outcome

    def outcome(self) -> NemesisOutcome:
        """Also count the kinds that do not suit the cluster as kinds without an effect."""
        outcome = super().outcome()
        return replace(outcome, unbitten=(*outcome.unbitten, *self._unusable))

    def _elapsed(self) -> float:
        turns = self._attempts[FORGET_CONNECTIONS.name]
        return super()._elapsed() - turns * SILENT_SECONDS / self.time_limit


async def _change(
    kind: Kind, policy: RaftPolicy, members: WantedMembers, during_cut: bool, series: Series
) -> None:
    """Perform the membership change that *kind* aims."""
    if (aimed := kind.aim(policy.view(), series.rng)) is None:
        return
    assert isinstance(aimed.fault, MemberChange), "this track has only membership changes"
    record = await change_members(
        aimed.fault, members, series.journal, kind=kind.name, during_cut=during_cut
    )
    series.records.append(record)


async def _transfer(policy: RaftPolicy, series: Series) -> None:
    """Transfer the leadership. Then ask the new leader for a transfer that must expire.

    Its successor is paused just before the request, so the leader has not yet missed it.
    """
    if not await run_stages(TRANSFER_LEADER, series, policy.view, calm=0):
        return
    view = policy.view()
    followers = set(view.voters).intersection(view.running) - {view.leader, *view.under_fault}
    if view.leader is None or not followers:
        return
    successor = series.rng.choice(sorted(followers))
    steps = replace(series, witness=RaftWitness(policy.cluster))  # These need no new leader.
    async with (
        steps.fault("pause-successor", Pause((successor,))),
        steps.fault(series.kind, Transfer(view.leader, successor), (view.leader,)),
    ):
        pass


async def _outdate(kind: Kind, policy: RaftPolicy, series: Series) -> None:
    """Keep the fault that *kind* aims until its target needs a snapshot, and let it install one."""
    if (aimed := kind.aim(policy.view(), series.rng)) is None:
        return
    assert not isinstance(aimed.fault, MemberChange), "membership changes are never undone"
    cluster, target = policy.cluster, set(aimed.target)
    # Held entries that arrive late can spare the node its snapshot, which costs another turn.
    fault = severed(aimed.target[0], series) if policy.is_crowded else aimed.fault
    async with series.fault(kind.name, fault, aimed.target) as active:
        await series.hold(1)
        await cluster.until(
            lambda: target & set(cluster.nodes) <= set(fell_behind(active, cluster)),
            OUTDATE_SECONDS,
        )
    await cluster.until(lambda: not target & policy.view().without_snapshot, INSTALL_SECONDS)
