"""The stages of a run for any `Target`, with a workload from the catalogue."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection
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

from jepsen_lite.checkers.registry import checker_named, resolve_model
from jepsen_lite.errors import StartFailed
from jepsen_lite.history import HistoryWriter
from jepsen_lite.machine.clocks.library import adapted_library
from jepsen_lite.machine.clocks.node_clocks import Clocks
from jepsen_lite.machine.cluster import ClusterNotReady, NodeNotStarted
from jepsen_lite.machine.cluster.clock_changes import unchangeable_clocks
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.machine.cluster.logs import describe_start
from jepsen_lite.machine.disks.client import DisksUnavailable
from jepsen_lite.machine.networks import NetworkUnavailable, NodeNetwork
from jepsen_lite.machine.probe import blame_machine, blind_spots
from jepsen_lite.nemeses import Nemesis, NemesisOutcome, Pace, heal_all, kinds_named
from jepsen_lite.nemeses.catalogue import unselected
from jepsen_lite.nemeses.clock_jumps import (
    CLOCK_JUMP,
    changes_clocks,
    unnoticed_jumps,
    with_unread_jumps,
)
from jepsen_lite.nemeses.elections import election_gaps, may_elect
from jepsen_lite.nemeses.every_message import SWEEP
from jepsen_lite.nemeses.gate import WritesStopped
from jepsen_lite.nemeses.graceful import forced_exits
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.messages.lines import MESSAGE
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.observer import Expectations
from jepsen_lite.nemeses.obstacles import OBSTACLES
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss, cuts_all_power
from jepsen_lite.nemeses.reach import faults_by_role, missed_links, missed_roles
from jepsen_lite.nemeses.reelections import longer_absences
from jepsen_lite.nemeses.schedules.playing import Replay, ReplayPolicy
from jepsen_lite.nemeses.schedules.reading import read_schedule
from jepsen_lite.nemeses.table import ALL
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import REPLAY_ONCE, TIME_LIMIT, InvalidPlan, RunPlan, write_settings
from jepsen_lite.run.aftermath import Aftermath
from jepsen_lite.run.background import LIMITS_FOR_JOBS
from jepsen_lite.run.bypasses import Bypasses
from jepsen_lite.run.catching_up import LagWatch
from jepsen_lite.run.chaos_run import WARM_UP_SECONDS, ChaosRun
from jepsen_lite.run.clock_trial import announce_problem, tried_clocks
from jepsen_lite.run.disk_use import (
    DiskUse,
    age_disks,
    crash_model_of,
    gaps_of_tracing,
    require_disks,
    unmodelled,
)
from jepsen_lite.run.early_stop import AFTER_CRASH_SECONDS, STOPPED_AFTER
from jepsen_lite.run.fault_choice import dispensable_faults, named_without_effect, possible_faults
from jepsen_lite.run.health import TargetHealth
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.readiness import Readiness, first_crash, refusals
from jepsen_lite.run.stages import unless_stopped
from jepsen_lite.run.sweep.checkpoint import Checkpoints
from jepsen_lite.run.sweep.confirmation import confirm
from jepsen_lite.run.sweep.control import discard
from jepsen_lite.run.sweep.sweep import Sweep, SweepStopped
from jepsen_lite.run_checks.evidence import under_faults_ns
from jepsen_lite.run_checks.record import HISTORY, STOPPED, NoRecovery, TargetEnd
from jepsen_lite.support.randomness import derive_rng
from jepsen_lite.target import Target, defines
from jepsen_lite.user_code.added_names import (
    added,
)
from jepsen_lite.user_code.hooks import call_hook, separate_loop
from jepsen_lite.user_code.roles import node_roles
from jepsen_lite.workload import ClientProcesses, RateLimit, Recorder
from jepsen_lite.workload.activity import Activity
from jepsen_lite.workload.catalogue import Workload
from jepsen_lite.workload.catalogue.jobs import Jobs
from jepsen_lite.workload.choice import checked, model_options_of, workload_named, workloads_for
from jepsen_lite.workload.on_target import RETRY_SECONDS, TargetWorkload
from jepsen_lite.workload.opening_balances import adopt_opening_balances
from jepsen_lite.workload.recovery import REQUESTS, await_first_write, count_writers
from jepsen_lite.workload.stepping import Stepper

RESPONSES_MIN: Final = 50
RESPONSES_SHARE: Final = 0.05
"""To pass, the system must handle this share of the requests that the rate limit allows.

It must also handle at least `RESPONSES_MIN` requests.
"""

OVERRUN_SECONDS: Final = 10.0
"""A message is printed if the first round of faults will exceed a chosen time limit by this."""

NO_LEADER: Final = Gap(
    GapCode.NO_FAILOVER,
    "faults aimed at a leader",
    "the target does not define leader()",
    "define it if the system has a leader",
)
NO_FAILOVER: Final = Gap(GapCode.NO_FAILOVER, "failover")


class TargetRun(ChaosRun[CommandCluster]):
    """A run of *target*. The constructor raises `InvalidPlan` if *plan* does not suit the target.

    *kind* is the workload, if it should not be looked up by its name in *plan*. A target whose
    nodes are not plain commands overrides `start_cluster`.
    """

    first_node = 1
    """The number in the name of the first node."""
    sweep: Sweep | None = None
    is_confirmation = False
    """Whether only the result of `sweep` matters, so that the last stages can be skipped."""

    def __init__(self, target: Target, plan: RunPlan, kind: type[Workload] | None = None) -> None:
        self.target, self.plan = target, plan
        self.kind = checked(kind or plan.workload_class or workload_named(plan.workload, target))
        self.model_options = model_options_of(self.kind, plan, target)
        replay = None
        if plan.replay is not None:
            replay = Replay(read_schedule(plan.replay, self.names(), target), self.names(), target)
        super().__init__(
            target=plan.target,
            workload=plan.workload,
            faults=plan.faults,
            seed=plan.seed,
            nodes=plan.nodes,
            time_limit=plan.time_limit,
            replay=replay,
            keep_going=plan.keep_going,
            fail_on_gaps=plan.fail_on_gaps,
        )
        self.gaps += plan.gaps
        try:
            self.faults, gaps = ((replay.kind,), ()) if replay else possible_faults(plan, target)
        except ValueError as error:
            raise InvalidPlan(str(error)) from None
        self.gaps += gaps
        self.crash_model = crash_model_of(plan, target, self.faults)
        """The model of the nodes' disks, or None if no fault needs them."""
        self.figures: dict[str, float] = {}
        """Measurements that a subclass wants to show in the report."""
        self.clocks: Clocks | None = None
        verbs = self.replay.verbs if self.replay else ()
        self._jumps_clocks = changes_clocks(self.faults) or CLOCK_JUMP.name in verbs
        if self._jumps_clocks:
            adapted_library()  # It raises now if libfaketime is missing.
        self._sweeps = SWEEP in self.faults or MESSAGE in verbs
        if self._sweeps and plan.network != "proxy":
            raise InvalidPlan(f"the fault {SWEEP.name} needs --network proxy")
        self._responses_min = max(RESPONSES_MIN, int(RESPONSES_SHARE * plan.rate * plan.time_limit))
        self._unwritten = ""
        self._writers = 0
        self._steps: tuple[str, ...] = ()
        self._no_recovery: NoRecovery | None = None
        self._obstacle: Gap | None = None
        self._unmodelled: tuple[str, ...] = ()

    async def perform(self, folder: Path, progress: Progress) -> None:
        """Execute the run. If it changes clocks, first try the target with unchanged ones."""
        if self.crash_model is not None:
            await require_disks(self.plan, self.target, self.faults)
        async with AsyncExitStack() as stack:
            if self._jumps_clocks:
                trying = tried_clocks(self.plan, self._new_trial, folder, progress)
                self.clocks = await stack.enter_async_context(trying)
            await self._perform_stages(folder, progress)
        if self.sweep and not self.replay:
            await confirm(self.sweep, self.with_plan, self.replay_command("FILE"))

    async def _perform_stages(self, folder: Path, progress: Progress) -> None:
        """Go through the stages, and start again if the control trial of `sweep` fails."""
        kept, gaps, warnings = set(folder.glob("*")), [*self.gaps], [*self.warnings]  # noqa: ASYNC240
        try:
            await super().perform(folder, progress)
        except Exception as error:
            if not (self.sweep and self.sweep.is_active and self.sweep.suspects_final):
                raise
            gaps.append(discard(folder, kept, error))
        else:
            return
        progress.say("a trial without a fault has failed; starting again on a new cluster")
        self.gaps, self.warnings, self.cut_short, self.healed_ns = gaps, warnings, "", None
        await super().perform(folder, progress)

    def names(self) -> Names:
        """Return the names that a schedule has for the nodes."""
        roles = [role.name for role in node_roles(self.target)] or [""] * self.plan.nodes
        nodes = {f"n{number}": role for number, role in enumerate(roles, self.first_node)}
        return Names(nodes, has_leader=defines(self.target, "leader"))

    def replay_command(self, file: str) -> str:
        """Return the command line that plays the schedule in *file* once."""
        return replace(self.plan, replay=file, time_limit=REPLAY_ONCE).command()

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
                    self.gaps += await gaps_of_tracing(self.cluster)
                    self._note_blind_spots()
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
            if self.cluster.is_traced:
                why = f"under the tracer, which may be the cause, {why}"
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
        self._health = TargetHealth(self.target, self.cluster, self._load, self._readiness)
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
            "fail_on_gaps": plan.fail_on_gaps or None,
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

    async def new_clients(self) -> ClientProcesses:
        """Return the client processes, and start to watch what their requests do to the disks."""
        is_progress = added(self._load.workload).is_progress
        self._activity = self.recorder.activity = Activity(self.cluster.now, is_progress)
        self._disk_use = await DiskUse.begin(self.cluster)
        self._processes = ClientProcesses(
            self.recorder, self._placed, self.rate_limit(), backoff=RETRY_SECONDS
        )
        return self._processes

    async def warm_up(self) -> None:
        """Wait for the first write, and note which nodes serve requests and where they write."""
        target, cluster, activity = self.target, self.cluster, self._activity
        self._writers = await count_writers(cluster, activity, WARM_UP_SECONDS)
        # On a slow host, the first faults could otherwise come before there is data to lose.
        await cluster.until(lambda: self.recorder.responses > 0, target.operation_seconds)
        if self.wants_faults:
            waiting = await_first_write(cluster, activity, target.recovery_seconds)
            self.cut_short = await unless_stopped(waiting, self.progress.stop) or ""
            if self.cut_short:
                self.gaps.append(Gap(GapCode.NO_WRITES, "load", self.cut_short))
                return
        await self._load.count_serving()
        self._readiness.writers = lambda: activity.writers_since(self._undisturbed_ns())
        self._readiness.ready.clients = self._pausable_clients
        self._readiness.note_ports()
        self._note_blind_spots()
        needs_syncs = cuts_all_power(self.faults, self.plan.nodes)
        if reason := await self._disk_use.doubt(activity.writes, needs_syncs=needs_syncs):
            self._obstacle = Gap(GapCode.DATA_ELSEWHERE, "disks", reason)
            self.gaps.append(self._obstacle)
        if self.is_optional and (obstacle := await self._why_pointless()):
            self._obstacle, self.cut_short = obstacle, obstacle.reason

    def _pausable_clients(self) -> Stepper | None:
        """Return the working clients, if a pause may help `ready` and no fault needs their load."""
        processes = self._processes.running.values()
        are_held = not all(one.free.is_set() for one in processes)
        if are_held or self.journal.active or not defines(self.target, "ready"):
            return None
        return Stepper(processes, self.plan.rate, derive_rng(self.seed, "pause"))

    def _note_blind_spots(self) -> None:
        """Record what this machine hides of the nodes that are running now."""
        network = self.cluster.proxy  # A subclass may have its own kind.
        is_proxy = type(network) is NodeNetwork
        uses_links = any(kind.track is Track.NETWORK for kind in self.faults) or any(
            fault.links for fault in self.journal.closed
        )
        uses_links |= self._sweeps
        hidden = blind_spots(
            self.cluster, identifies_callers=is_proxy and uses_links and self.plan.nodes > 1
        )
        self.gaps = blame_machine([*self.gaps, *(gap for gap in hidden if gap not in self.gaps)])

    async def _why_pointless(self) -> Gap | None:
        """Return why faults of the disks or the clocks cannot affect the nodes, if so."""
        if await self._disk_use.is_idle():
            # The data may be in memory, or in files that were closed whenever we looked.
            remedy = (
                "keep all data under me.dir, or remove the fault from the target's "
                "thorough_faults if the system stores nothing"
            )
            return Gap(GapCode.OUT_OF_REACH, "disks", "no node wrote to its directory", remedy)
        return unchangeable_clocks(self.cluster) if self.clocks else None

    def _undisturbed_ns(self) -> int:
        """Return when the latest fault ended."""
        return max((fault.end_ns or 0 for fault in self.journal.closed), default=0)

    def new_nemesis(self) -> Nemesis:
        """Return a nemesis that continues until the system has handled enough requests."""
        plan, target, recorder = self.plan, self.target, self.recorder
        goal = recorder.responses + self._responses_min

        def count_from(time_ns: int) -> None:
            nonlocal goal
            self.faults_begin_ns, goal = time_ns, recorder.responses + self._responses_min

        self.journal.on_first_fault = count_from

        def is_enough() -> bool:
            is_hopeless = recorder.responses == 0 and recorder.total >= RESPONSES_MIN
            since_ns = under_faults_ns(nemesis.outcome().faults, self.faults_begin_ns)
            is_stalled = recorder.has_stalled_since(since_ns)
            return is_hopeless or (recorder.responses >= goal and not is_stalled)

        nemesis: Nemesis = Nemesis(
            self.cluster,
            self.journal,
            self._faults_with_sweep() if self._sweeps else self.faults,
            seed=plan.seed,
            time_limit=plan.time_limit,
            pace=Pace.lasting(target.fault_seconds),
            most=self.overtime_factor,
            policy=ReplayPolicy(self.cluster) if self.replay else None,
            is_enough=is_enough,
            activity=self._activity,
            expected=Expectations(
                added(target).failover_seconds if added(target).failover else None,
                target.recovery_seconds,
                self._readiness.serving,
                operation_seconds=target.operation_seconds,
                health=self._health,
            ),
        )
        self._gate = nemesis.gate
        needed = nemesis.first_round_seconds()
        is_chosen = not (plan.time_limit == TIME_LIMIT or plan.thorough or self.replay)
        if is_chosen and needed > plan.time_limit + OVERRUN_SECONDS:
            self.progress.say(
                f"trying each kind of fault once can take about {round(needed, -1):.0f} s, "
                "which exceeds the time limit; choose fewer with --faults for a shorter run"
            )
        return nemesis

    def _faults_with_sweep(self) -> list[Kind]:
        """Create `sweep`, and return the kinds of fault with its series."""
        checkpoints = Checkpoints(
            self._load,
            self.recorder,
            self.folder / HISTORY,
            self.kind.model,
            self.model_options,
            self.invariants,
            self.target.recovery_seconds,
            sends_final=self.sweep is None,  # Otherwise, they have broken the first cluster.
        )
        rng = derive_rng(self.seed, SWEEP.name)
        clients = Stepper(self._processes.running.values(), self.plan.rate, rng)
        self.sweep = Sweep(
            self.plan,
            self.cluster,
            clients,
            self._activity,
            checkpoints,
            self.journal,
            self.progress,
        )
        if self.replay:
            self.replay.play_trial = self.sweep.play
        bound = replace(SWEEP, series=self.sweep.take_turn)
        return [bound if kind is SWEEP else kind for kind in self.faults]

    def checks_by_itself(self) -> bool:
        """Return whether a sweep is in progress."""
        return self.sweep is not None and self.sweep.is_active

    def seconds_after_crash(self) -> float:
        """Continue after a crash that is not a finding, because it may lead to one."""
        if "crash" in added(self.target).expected_failures:
            return inf
        return 0 if self.plan.thorough else AFTER_CRASH_SECONDS

    async def inject(self, nemesis: Nemesis) -> NemesisOutcome | None:
        """Run *nemesis*. Return None if it was stopped because the run cannot pass."""
        try:
            if self.sweep and any(self.replay or one.name == SWEEP.name for one in nemesis.kinds):
                await self.sweep.begin(nemesis.gate)
            return await self._inject_unless_bypassed(nemesis)
        except SweepStopped as stop:
            self.cut_short, self._after.earlier_wait = STOPPED_AFTER.format(stop), stop.catch_up
            return None

    async def _inject_unless_bypassed(self, nemesis: Nemesis) -> NemesisOutcome | None:
        """Run *nemesis*. Stop it and return None if the nodes can get around its partitions."""
        cluster, bypasses = self.cluster, Bypasses()
        if cluster.roles and ALL in self.plan.faults:
            await nemesis.gate.before_fault()  # The traffic of slow starters counts too.
            if not await may_elect(cluster, len(self._activity.writers_since(0))):
                nemesis.skip_elections(election_gaps(self.plan.faults, self.target))
        partitions = [kind for kind in nemesis.kinds if kind.track is Track.NETWORK]
        if not ((partitions or self._sweeps) and isinstance(cluster.proxy, NodeNetwork)):
            return await nemesis.run()
        watching = asyncio.create_task(bypasses.watch(cluster.proxy, cluster.members))
        try:
            return await unless_stopped(nemesis.run(), bypasses.found)
        finally:
            watching.cancel()
            self.gaps += filter(None, (bypasses.leak, bypasses.doubt))
            self.cut_short = bypasses.leak.reason if bypasses.leak else ""
            await asyncio.wait([watching])  # This raises only if the run itself is cancelled.
            if not watching.cancelled():
                watching.result()

    def note_no_recovery(self, failure: ClusterNotReady) -> None:
        """Leave *failure* to the check `recovery`. It is a finding after a power loss.

        In a thorough test, it is also one if writes still fail after a second wait.
        """
        self._unwritten = str(failure)
        may_be_finding = self.plan.thorough and not self.cluster.unexpected_ends
        self.waits_again = may_be_finding and isinstance(failure, WritesStopped)
        if isinstance(failure, NoRecoveryFromPowerLoss):
            self._no_recovery = NoRecovery(failure.fault, str(failure))
            self.cut_short = "the system did not come back after a power loss"

    def note_outcome(self, outcome: NemesisOutcome) -> None:
        """Also require an effect of each fault that was asked for by name."""
        super().note_outcome(outcome)
        if self.sweep and not self.cut_short:
            self.gaps += self.sweep.gaps()
        explained = {gap.subject for gap in self.gaps if gap.code in OBSTACLES}
        if not self.replay:
            others = unselected(kinds_named(self.plan.faults, self.target), self.target)
            self.gaps += (gap for gap in others if gap.subject not in explained)
            self._steps = outcome.steps
        if not (self.cut_short or self.replay):
            self.without_effect = self.without_effect or named_without_effect(
                self.plan, self.target, outcome.faults
            )
        if self._jumps_clocks and not self.cut_short:
            self.without_effect = with_unread_jumps(self.without_effect, outcome.faults)
        if not self.replay:
            excused = explained & {kind.name for kind in dispensable_faults(self.plan, self.target)}
            self.without_effect = tuple(name for name in self.without_effect if name not in excused)
        has_failed_over = added(self.target).failover and outcome.leader_changes
        if self.wants_faults and self.plan.nodes > 1 and not self.cluster.names_leader:
            self.gaps.append(NO_LEADER)
        elif self.wants_faults and self.plan.nodes > 1 and not has_failed_over:
            self.gaps.append(NO_FAILOVER)

    async def heal_under_load(self) -> None:
        """Heal what is left of the faults, and require the system to work as it did before."""
        self.progress.phase = "healing"
        await heal_all(self.cluster)
        self.healed_ns = self.cluster.now()
        if self.wants_faults and not self.cut_short:
            await self._note_reach()
        if (missing := await unless_stopped(self._pass_last_gate(), self.progress.stop)) is None:
            self.gaps.append(Gap(GapCode.STOPPED, "run", STOPPED))
        self._unwritten = self._unwritten or missing or ""

    async def _note_reach(self) -> None:
        """Record the roles and links that the faults missed. A schedule chooses its own links."""
        faults, roles = self.journal.closed, self.cluster.roles
        self.gaps += (*missed_roles(faults, roles), *forced_exits(faults), *longer_absences(faults))
        if not self.replay:
            report = await self.cluster.proxy.report()
            self.gaps += missed_links(faults, roles, report, self.plan.nodes)
            if issubclass(self.kind, Jobs):
                self.gaps += LIMITS_FOR_JOBS

    async def _pass_last_gate(self) -> str:
        requests = min(REQUESTS, int(self.plan.rate))
        problem = await self._after.await_writers(self._activity, self._writers, requests)
        return problem or await self._gate.at_end()

    async def await_recovery(self) -> None:
        """Wait until the nodes are ready and serve requests, and then let the replicas catch up."""
        if self.is_confirmation:
            return
        self._readiness.ready.clients = lambda: None  # They have stopped.
        self.healed_ns = self.healed_ns or self.cluster.now()
        # A gate has already waited for such workers. They get a second wait only before a finding.
        is_stuck = self._unwritten and self._lacks_only_workers() and not self.plan.thorough
        await self._after.await_nodes(
            self.healed_ns, has_failed=bool(self._no_recovery or is_stuck)
        )
        self._after.stuck_workers = self._health.stuck
        if not (self._lacks_only_workers() or self._health.has_awaited_jobs):
            await asyncio.sleep(self.target.settle_seconds)

    def _lacks_only_workers(self) -> bool:
        """Return whether the latest wait for readiness failed only at nodes without clients."""
        missing = set(self._readiness.missing)
        return bool(missing) and missing.isdisjoint(self.cluster.with_clients())

    async def read_finally(self) -> None:
        """Send the workload's final requests to every node, and confirm that it makes progress."""
        if self.is_confirmation:
            return
        await self._after.read(self.recorder, self._new_lag_watch)
        self._after.stuck_workers = await self._health.stuck_workers(self._after.missing)

    def _new_lag_watch(self) -> LagWatch | None:
        if not self.may_converge_late():
            return None
        self.progress.phase = f"final reads, for up to {self.target.recovery_seconds:g} s"
        return LagWatch.of_file(self.folder / HISTORY, self.kind.model, self.model_options)

    def may_converge_late(self) -> bool:
        """Return whether the workload's model allows the replicas to differ for a while."""
        return resolve_model(self.kind.model, self.model_options).may_lag

    def kind_names(self) -> frozenset[str]:
        """Return the names of the kinds of fault that the run will inject."""
        return frozenset(kind.name for kind in self.faults)

    def reduce_faults(self, names: Collection[str]) -> None:
        """Reduce each group that has some of *names* to those, and to the target's own faults."""
        kept = {*names, *self.target.extra_faults()}
        for group in self.plan.faults:
            members = {kind.name for kind in kinds_named([group], self.target)}
            if members.isdisjoint(names):
                kept |= members
        self.faults = tuple(kind for kind in self.faults if kind.name in kept)
        self._jumps_clocks = changes_clocks(self.faults)

    def other_workloads(self) -> tuple[str, ...]:
        """Return the names of the other workloads that the client supports."""
        return workloads_for(self._load.workload.offered, self.target, besides=self.kind)

    def obstacle(self) -> Gap | None:
        """Return why the system did not allow its disks or clocks to be tested, if so."""
        if self._unmodelled:
            reason = f"the disks cannot model what a node did: {self._unmodelled[0]}"
            return Gap(GapCode.UNMODELLED, "disks", reason)
        if self.clocks is not None and self.clocks.problem:
            return self._obstacle or unchangeable_clocks(self.cluster)
        if self.sweep and (obstacle := self.sweep.obstacle(self.gaps)):
            return obstacle
        return unnoticed_jumps(self.journal.closed) or self._obstacle

    def ending(self) -> TargetEnd:
        """Return what the checks need to know about the run so far."""
        return TargetEnd(
            seed=self.seed,
            nodes=tuple(self.cluster.nodes),
            faults_seconds=self.plan.time_limit,
            faults_begin_ns=self.faults_begin_ns,
            healed_ns=self.healed_ns,
            settled_ns=self._after.settled_ns,
            unbitten=self.without_effect,
            cut_short=self.cut_short,
            unexpected_ends=self.exits(),
            no_recovery=self._no_recovery,
            unmodelled=self._unmodelled,
            refusals=tuple(dict.fromkeys(refusals(self.cluster))),
            responses_min=self._responses_min,
            wants_faults=self.wants_faults,
            unready=self._after.unready,
            unread=self._after.unread,
            unwritten=self._unwritten,
            stopped_writing=self._after.stopped_writing,
            crash=first_crash(self.cluster),
            missing=tuple(sorted({*self._after.missing, *self._after.stuck_workers})),
            stuck_workers=tuple(sorted(self._after.stuck_workers)),
            faults_by_role=faults_by_role(self.journal.closed, self.cluster.roles),
            steps=self._steps,
            thorough=self.plan.thorough,
            expected_failures=tuple(added(self.target).expected_failures),
            interventions=self.cluster.operator.calls,
            writers=self._writers,
            with_clients=tuple(self.cluster.with_clients()),
            responders=self._after.responders,
            catch_up=self._after.catch_up,
            stuck=self._after.stuck,
            gaps=(*self._after.gaps, *self._health.gaps),
            figures=self.figures,
        )
