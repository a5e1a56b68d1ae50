"""The stages of a run for any `Target`, with a workload from the catalogue."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import (
    AbstractAsyncContextManager,
    AsyncExitStack,
    ExitStack,
    asynccontextmanager,
)
from dataclasses import replace
from math import inf
from pathlib import Path
from typing import Final

from jepsen_lite.checkers.registry import checker_named, model_named
from jepsen_lite.clocks.library import adapted_library
from jepsen_lite.clocks.node_clocks import Clocks
from jepsen_lite.cluster import ClusterNotReady, NodeNotStarted
from jepsen_lite.cluster.commands import CommandCluster
from jepsen_lite.cluster.logs import describe_start
from jepsen_lite.disks.client import DisksUnavailable
from jepsen_lite.errors import StartFailed
from jepsen_lite.history import HistoryWriter
from jepsen_lite.nemeses import Nemesis, NemesisOutcome, Pace, heal_all, kinds_named
from jepsen_lite.nemeses.clock_jumps import (
    CLOCK_JUMP,
    why_unnoticed,
    with_unread_jumps,
    without_evidence,
)
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss, cuts_all_power
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.networks import NetworkUnavailable, NodeNetwork
from jepsen_lite.plan import REPLAY_ONCE, TIME_LIMIT, InvalidPlan, RunPlan, write_settings
from jepsen_lite.run.aftermath import Aftermath
from jepsen_lite.run.bypasses import Bypasses
from jepsen_lite.run.clock_trial import announce_problem, tried_clocks
from jepsen_lite.run.disk_use import DiskUse, age_disks, crash_model_of, require_disks, unmodelled
from jepsen_lite.run.early_stop import AFTER_CRASH_SECONDS, FIRST_LOOK, EarlyStop
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.readiness import Readiness, first_crash, refusals
from jepsen_lite.run.stages import Run, unless_stopped
from jepsen_lite.schedules.names import Names
from jepsen_lite.schedules.playing import Replay, ReplayPolicy
from jepsen_lite.schedules.reading import read_schedule
from jepsen_lite.schedules.writing import schedule_of
from jepsen_lite.target import Target, defines
from jepsen_lite.user_code.added_names import (
    added,
)
from jepsen_lite.user_code.hooks import call_hook, separate_loop
from jepsen_lite.user_code.roles import node_roles
from jepsen_lite.verdicts.convergence import EVENTUAL_MODELS
from jepsen_lite.verdicts.evidence import under_faults_ns
from jepsen_lite.verdicts.record import SCHEDULE, STOPPED, NoRecovery, TargetEnd
from jepsen_lite.workload import ClientProcesses, RateLimit, Recorder
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.catalogue import Workload
from jepsen_lite.workload.choice import checked, model_options_of, workload_named, workloads_for
from jepsen_lite.workload.on_target import RETRY_SECONDS, TargetWorkload
from jepsen_lite.workload.opening_balances import adopt_opening_balances
from jepsen_lite.workload.recovery import REQUESTS, await_first_write, count_writers

WARM_UP_SECONDS: Final = 1.0

OVERTIME_FACTOR_MAX: Final = 5.0
"""The longest that faults may be injected, as a multiple of the time limit."""

RESPONSES_MIN: Final = 50
RESPONSES_SHARE: Final = 0.05
"""To pass, the system must handle this share of the requests that the rate limit allows.

It must also handle at least `RESPONSES_MIN` requests.
"""

OVERRUN_SECONDS: Final = 10.0
"""A message is printed if the first round of faults will exceed a chosen time limit by this."""

NO_LEADER: Final = "No fault was aimed at a leader, because the target does not define leader()."
NO_FAILOVER: Final = "No fault made another node take over, so failover was not tested."


class TargetRun(Run[CommandCluster]):
    """A run of *target*. The constructor raises `InvalidPlan` if *plan* does not suit the target.

    *kind* is the workload, if it should not be looked up by its name in *plan*. A target whose
    nodes are not plain commands overrides `start_cluster`.
    """

    first_node = 1
    """The number in the name of the first node."""

    def __init__(self, target: Target, plan: RunPlan, kind: type[Workload] | None = None) -> None:
        is_once = plan.replay is not None and plan.time_limit <= REPLAY_ONCE
        length = "once" if is_once else f"{plan.time_limit:g} s"
        super().__init__(
            plan.seed,
            f"{plan.target}, workload {plan.workload}, faults {','.join(plan.faults)}, "
            f"seed {plan.seed}, {plan.nodes} node{'s' * (plan.nodes > 1)}, {length}",
        )
        self.target, self.plan = target, plan
        self.kind = checked(kind or workload_named(plan.workload, target))
        self.model_options = model_options_of(self.kind, plan, target)
        self.replay: Replay | None = None
        if plan.replay is not None:
            steps = read_schedule(plan.replay, self._names(), target)
            self.replay = Replay(steps, self._names(), target)
        try:
            self.faults = (self.replay.kind,) if self.replay else kinds_named(plan.faults, target)
        except ValueError as error:
            raise InvalidPlan(str(error)) from None
        self.crash_model = crash_model_of(plan, target, self.faults)
        """The model of the nodes' disks, or None if no fault needs them."""
        self.figures: dict[str, float] = {}
        """Measurements that a subclass wants to show in the report."""
        self._wants_faults = plan.faults != ("none",)
        self.clocks: Clocks | None = None
        verbs = self.replay.verbs if self.replay else ()
        self._jumps_clocks = CLOCK_JUMP in self.faults or CLOCK_JUMP.name in verbs
        if self._jumps_clocks:
            adapted_library()  # It raises now if libfaketime is missing.
        self._responses_min = max(RESPONSES_MIN, int(RESPONSES_SHARE * plan.rate * plan.time_limit))
        self._faults_begin_ns = 0
        self._unwritten = ""
        self._writers = 0
        self._without_effect: tuple[str, ...] = ()
        self._untested = list(plan.skipped)
        self._bypasses = Bypasses()
        self._no_recovery: NoRecovery | None = None
        self._data_elsewhere = ""
        self._unmodelled: tuple[str, ...] = ()

    async def perform(self, folder: Path, progress: Progress) -> None:
        """Execute the run. If it changes clocks, first try the target with unchanged ones."""
        if self.crash_model is not None:
            await require_disks(self.plan, self.target)
        for sentence in self.plan.skipped:
            progress.say(sentence)
        async with AsyncExitStack() as stack:
            if self._jumps_clocks:
                trying = tried_clocks(self.plan, self._new_trial, folder, progress)
                self.clocks = await stack.enter_async_context(trying)
            await super().perform(folder, progress)

    def _names(self) -> Names:
        roles = [role.name for role in node_roles(self.target)] or [""] * self.plan.nodes
        nodes = {f"n{number}": role for number, role in enumerate(roles, self.first_node)}
        return Names(nodes, has_leader=defines(self.target, "leader"))

    def _write_schedule(self) -> None:
        command = replace(self.plan, replay="FILE", time_limit=REPLAY_ONCE).command()
        text = schedule_of(self.journal.closed, self._names(), command)
        (self.folder / SCHEDULE).write_text(text, encoding="utf-8", errors="replace")

    def with_plan(self, plan: RunPlan) -> TargetRun:
        """Return a new run of the same target and workload that follows *plan*."""
        run = TargetRun(self.target, plan, self.kind)
        run.invariants = self.invariants
        return run

    def _new_trial(self, plan: RunPlan, clocks: Clocks) -> TargetRun:
        trial = self.with_plan(plan)
        # It gets disks too, whose process stops the nodes if this one is killed.
        trial.clocks, trial.crash_model = clocks, self.crash_model
        return trial

    def start_cluster(self) -> AbstractAsyncContextManager[CommandCluster]:
        """Start the nodes, yield the cluster, and stop it on exit."""
        plan = self.plan
        return CommandCluster.start(
            self.target,
            plan.nodes,
            self.folder,
            network=plan.network,
            clocks=self.clocks,
            crash_model=self.crash_model,
        )

    def isolate(self, stack: ExitStack) -> None:
        """Give the target's coroutines their own event loop until *stack* is closed."""
        stack.enter_context(separate_loop())

    @asynccontextmanager
    async def start(self) -> AsyncIterator[CommandCluster]:
        """Start the cluster and set up the workload. Raise `TargetError` if that fails."""
        with ExitStack() as stack:
            self.isolate(stack)
            version = None
            if defines(self.target, "version"):
                version = await call_hook(self.target.version, within=self.target.start_seconds)
            self._write_settings(version)
            try:
                async with self.start_cluster() as self.cluster:
                    await self._set_up()
                    self._write_settings(version, clients=len(self._placed))
                    yield self.cluster
                    self._unmodelled = await unmodelled(self.cluster)
            except (NodeNotStarted, NetworkUnavailable, DisksUnavailable) as failure:
                raise StartFailed(f"the cluster did not start: {failure}") from None

    async def _set_up(self) -> None:
        self._load = TargetWorkload(self.kind, self.target, self.cluster.with_clients())
        self._readiness = Readiness(self.cluster, self._load, self.exits)
        self._after = Aftermath(
            self.cluster, self._load, self._readiness, self.target.recovery_seconds
        )
        if why := await self._readiness.set_up(self.target.start_seconds):
            why = "; ".join((why, *await unmodelled(self.cluster)))
            log = describe_start(self.cluster, self._load.errors)
            raise StartFailed(f"the cluster did not start: {why}\n{log}")
        for warning in self._load.warnings:
            self.warnings.append(warning)
            self.progress.say(f"warning: {warning}")
        announce_problem(self.clocks, self.progress)
        if self.kind.setup is not Workload.setup:  # Every replica must have the initial state.
            await asyncio.sleep(self.target.settle_seconds)
        self.model_options |= await adopt_opening_balances(
            self._load, self.cluster.with_clients(), self.target.start_seconds
        )
        await age_disks(self.cluster, self.crash_model)
        self._placed = self._load.place_processes(self.seed)

    def _write_settings(self, version: object, clients: int | None = None) -> None:
        plan = self.plan
        settings = {
            "target": plan.target,
            "version": None if version is None else str(version).strip(),
            "workload": plan.workload,
            "model": self.kind.model,
            "faults": plan.faults,
            "network": plan.network,
            "consistency": self.model_options.get("consistency"),
            "crash_model": self.crash_model,
            "seed": plan.seed,
            "repeat": plan.command(),
            "nodes": plan.nodes,
            "roles": [role.name for role in node_roles(self.target)] or None,
            "clients": clients,
            "faults_seconds": plan.time_limit,
            "operations_a_second": plan.rate,
            "options": {name: str(value) for name, value in plan.options.items()},
            "model_options": self.model_options,
        }
        write_settings(self.folder, settings)

    def new_recorder(self, history: HistoryWriter, files: ExitStack) -> Recorder:  # noqa: ARG002
        """Return a recorder for the workload's client processes."""
        is_own_model = checker_named(self.kind.model).is_step_function
        return Recorder(history, self.cluster.now, len(self._placed), exact_results=is_own_model)

    def rate_limit(self) -> RateLimit:
        """Return what decides when the next operation may start."""
        return RateLimit(self.plan.rate)

    async def inject_under_load(self) -> None:
        """Inject faults until the time limit, or longer if the run has not tested enough."""
        plan, recorder = self.plan, self.recorder
        target, cluster = self.target, self.cluster
        activity = recorder.activity = Activity(cluster.now, added(self._load.workload).is_progress)
        clients = ClientProcesses(recorder, self._placed, self.rate_limit(), backoff=RETRY_SECONDS)
        disk_use = await DiskUse.begin(cluster)
        async with clients.at_work():
            self.progress.phase = "load"
            self._writers = await count_writers(cluster, activity, WARM_UP_SECONDS)
            # On a slow host, the first faults could otherwise come before there is data to lose.
            await self.cluster.until(lambda: recorder.responses > 0, self.target.operation_seconds)
            if self._wants_faults:
                waiting = await_first_write(cluster, activity, target.recovery_seconds)
                self.cut_short = await unless_stopped(waiting, self.progress.stop) or ""
                if self.cut_short:
                    return
            await self._load.count_serving()
            self._readiness.writers = lambda: activity.writers_since(self._undisturbed_ns())
            self._readiness.note_ports()
            self._data_elsewhere = await disk_use.doubt(
                activity.writes, needs_syncs=cuts_all_power(self.faults, plan.nodes)
            )
            if self.is_optional and await disk_use.is_idle():
                self.cut_short = self._data_elsewhere = "no node wrote to its directory"
            if self.is_optional and self.clocks is not None:
                self.cut_short = self.clocks.problem or ""
            if self.cut_short:
                return
            self.progress.phase = "faults" if self._wants_faults else "load"
            self._faults_begin_ns = self.cluster.now()
            goal = recorder.responses + self._responses_min

            def is_enough() -> bool:
                is_hopeless = recorder.responses == 0 and recorder.total >= RESPONSES_MIN
                since_ns = under_faults_ns(nemesis.outcome().faults, self._faults_begin_ns)
                is_stalled = recorder.has_stalled_since(since_ns)
                return is_hopeless or (recorder.responses >= goal and not is_stalled)

            overtime = self.replay.seconds + TIME_LIMIT if self.replay else 0
            nemesis: Nemesis = Nemesis(
                self.cluster,
                self.journal,
                self.faults,
                seed=plan.seed,
                time_limit=plan.time_limit,
                pace=Pace.lasting(self.target.fault_seconds),
                most=max(OVERTIME_FACTOR_MAX, overtime / plan.time_limit),
                policy=ReplayPolicy(cluster) if self.replay else None,
                is_enough=is_enough,
                activity=activity,
                expected=Expectations(
                    added(target).failover_seconds if added(target).failover else None,
                    target.recovery_seconds,
                    self._readiness.serving,
                    operation_seconds=target.operation_seconds,
                ),
            )
            needed = nemesis.first_round_seconds()
            is_chosen = not (plan.time_limit == TIME_LIMIT or plan.thorough or self.replay)
            if is_chosen and needed > plan.time_limit + OVERRUN_SECONDS:
                self.progress.say(
                    f"trying each kind of fault once can take about {round(needed, -1):.0f} s, "
                    "which exceeds the time limit; choose fewer with --faults for a shorter run"
                )
            try:
                await self._inject_until_stopped(nemesis)
            except ClusterNotReady as failure:
                self.cut_short = self._unwritten = str(failure)
                if isinstance(failure, NoRecoveryFromPowerLoss):
                    self._no_recovery = NoRecovery(failure.fault, str(failure))
                    self.cut_short = "the system did not come back after a power loss"
            finally:
                self._write_schedule()
            self._note(nemesis.outcome())
            if self.cut_short in {"", FIRST_LOOK}:
                await self._heal_under_load(activity)

    def _undisturbed_ns(self) -> int:
        """Return when the latest fault ended."""
        return max((one.end_ns or 0 for one in self.journal.closed), default=0)

    async def _inject_until_stopped(self, nemesis: Nemesis) -> None:
        after_crash = 0 if self.plan.thorough else AFTER_CRASH_SECONDS
        is_expected = "crash" in added(self.target).expected_failures
        early = EarlyStop(self.cluster, self.journal, inf if is_expected else after_crash)
        early.deadline_ns = self.cluster.now() + self.look_seconds * 1e9
        injecting = self._inject(nemesis)
        if not self.plan.keep_going:
            injecting = early.guard(injecting)
        if await unless_stopped(injecting, self.progress.stop) is None:
            self.cut_short = self._bypasses.reason or early.reason or STOPPED

    async def _heal_under_load(self, activity: Activity) -> None:
        """Heal what is left of the faults, and wait until as many nodes accept writes as before."""
        self.progress.phase = "healing"
        await heal_all(self.cluster)
        self.healed_ns = self.cluster.now()
        requests = min(REQUESTS, int(self.plan.rate))
        waiting = self._after.await_writers(activity, self._writers, requests)
        missing = await unless_stopped(waiting, self.progress.stop)
        self._unwritten = STOPPED if missing is None else missing

    async def _inject(self, nemesis: Nemesis) -> NemesisOutcome | None:
        """Run *nemesis*. Stop it and return None if the nodes can get around its partitions."""
        cluster = self.cluster
        partitions = [kind for kind in nemesis.kinds if kind.track is Track.NETWORK]
        if not (partitions and isinstance(cluster.proxy, NodeNetwork)):
            return await nemesis.run()
        watching = asyncio.create_task(self._bypasses.watch(cluster.proxy, cluster.members))
        try:
            return await unless_stopped(nemesis.run(), self._bypasses.found)
        finally:
            watching.cancel()
            await asyncio.wait([watching])  # This raises only if the run itself is cancelled.
            if not watching.cancelled():
                watching.result()

    def _note(self, outcome: NemesisOutcome) -> None:
        """Note which faults were not tested. One that was asked for by name had no effect then."""
        effective = {record.track for record in outcome.faults if record.did_bite}
        effective |= {record.kind for record in outcome.faults if record.did_bite}
        missed = [
            name
            for name in self.plan.faults
            if not (self.replay or name in {"all", "none"})
            and not any(
                {kind.track.value, kind.name} & effective
                for kind in kinds_named([name], self.target)
            )
        ]
        if not self.cut_short:  # otherwise, some faults were interrupted or never started
            self._without_effect = outcome.unbitten or tuple(missed)
            if self.replay:
                self._without_effect = self.replay.without_effect(outcome.faults)
        self._untested += filter(None, (*outcome.untested, self._bypasses.doubt))
        if self._jumps_clocks and not self.cut_short:
            self._untested += filter(None, [without_evidence(outcome.faults)])
            self._without_effect = with_unread_jumps(self._without_effect, outcome.faults)
        has_failed_over = added(self.target).failover and outcome.leader_changes
        if self._wants_faults and self.plan.nodes > 1 and not self.cluster.names_leader:
            self._untested.append(NO_LEADER)
        elif self._wants_faults and self.plan.nodes > 1 and not has_failed_over:
            self._untested.append(NO_FAILOVER)

    async def await_recovery(self) -> None:
        """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
        self.healed_ns = self.healed_ns or self.cluster.now()
        await self._after.await_nodes(self.healed_ns, has_failed=self._no_recovery is not None)
        await asyncio.sleep(self.target.settle_seconds)

    async def read_finally(self) -> None:
        """Send the workload's final requests to every node, and confirm that it makes progress."""
        await self._after.read(self.recorder, may_lag=self.may_converge_late())

    def may_converge_late(self) -> bool:
        """Return whether the workload's model allows the replicas to differ for a while."""
        is_eventual = model_named(self.kind.model).name in EVENTUAL_MODELS
        return is_eventual and not self.model_options.get("linearizable")

    def other_workloads(self) -> tuple[str, ...]:
        """Return the names of the other workloads that the client supports."""
        return workloads_for(self._load.workload.offered, self.target, besides=self.kind)

    def obstacle(self) -> str:
        """Return why the system did not allow its disks or clocks to be tested, or ""."""
        if self._unmodelled:
            return f"the disks cannot model what a node did: {self._unmodelled[0]}"
        if self.clocks is not None:
            return self.clocks.problem or why_unnoticed(self.journal.closed)
        return self._data_elsewhere

    def ending(self) -> TargetEnd:
        """Return what the checks need to know about the run so far."""
        unwritten = self._unwritten
        if unwritten not in {"", STOPPED} and not self._after.missing:
            unwritten += "; the system may be stuck, so see the nodes' logs"
        return TargetEnd(
            seed=self.seed,
            nodes=tuple(self.cluster.nodes),
            faults_seconds=self.plan.time_limit,
            faults_begin_ns=self._faults_begin_ns,
            healed_ns=self.healed_ns,
            settled_ns=self._after.settled_ns,
            unbitten=self._without_effect,
            cut_short=self.cut_short,
            unexpected_ends=self.exits(),
            no_recovery=self._no_recovery,
            unmodelled=self._unmodelled,
            refusals=tuple(dict.fromkeys(refusals(self.cluster))),
            data_elsewhere=self._data_elsewhere,
            responses_min=self._responses_min,
            wants_faults=self._wants_faults,
            bypass=self._bypasses.reason,
            unready=self._after.unready,
            unread=self._after.unread,
            unwritten=unwritten,
            crash=first_crash(self.cluster),
            missing=self._after.missing,
            thorough=self.plan.thorough,
            expected_failures=tuple(added(self.target).expected_failures),
            interventions=self.cluster.operator.calls,
            writers=self._writers,
            with_clients=tuple(self.cluster.with_clients()),
            responders=self._after.responders,
            stuck=self._after.stuck,
            untested=(*self._untested, *self._after.untested),
            figures=self.figures,
        )
