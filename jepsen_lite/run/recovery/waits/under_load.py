"""Wait for a target to work while its clients run: between faults, and after the last one."""

from __future__ import annotations

from collections.abc import Callable

from jepsen_lite.nemeses.gate import Gate
from jepsen_lite.nemeses.inject import heal_all
from jepsen_lite.nemeses.observer import Look
from jepsen_lite.nemeses.power_losses import NoRecoveryFromPowerLoss
from jepsen_lite.run.components import Live
from jepsen_lite.run.recovery.judgement import doubts_at, ends_faults, judge
from jepsen_lite.run.recovery.observations import GateWait, OtherCauses, UnderLoad, Unseen
from jepsen_lite.run.recovery.problem import State
from jepsen_lite.run.recovery.settings import Settings
from jepsen_lite.run.recovery.waits.clock import Clock, second_wait_notice
from jepsen_lite.run.recovery.waits.evidence import GateWaiter
from jepsen_lite.run.recovery.waits.monitors import Monitors
from jepsen_lite.run.recovery.workers.traffic import Traffic
from jepsen_lite.run.stop import Stop, unless_stopped
from jepsen_lite.run.sweep.checkpoint import Unreadable
from jepsen_lite.run_checks.record import NoRecovery, StopCode
from jepsen_lite.support.clock import seconds


class TargetHealth:
    """The `Health` at each gate: the nodes must be ready, serve clients and do their other work.

    If *may_pause* is true, a node may be paused to find out whether it is a relay. *say* prints.
    """

    def __init__(
        self, monitors: Monitors, settings: Settings, say: Callable[[str], None], *, may_pause: bool
    ) -> None:
        self.monitors, self._cluster, self._settings = monitors, monitors.cluster, settings
        self._say, self._may_pause = say, may_pause
        self._clock = Clock(self._cluster.now, settings.recovery_seconds)
        """The clock of the latest gate."""
        self._has_lost_node = False
        """Whether a gate has failed, and the faults went on because the target expects that."""
        self.gates: tuple[GateWait, ...] = ()
        """The gates at which anything was wrong."""
        self.excused_seconds = 0.0
        """How long gates have waited for something that only narrowed the pass."""

    @property
    def had_second_wait(self) -> bool:
        """Whether the latest gate has used its second wait."""
        return self._clock.is_second_wait

    def announce_second_wait(self, problem: str) -> None:
        """Print that *problem* gets another wait."""
        self._say(second_wait_notice(problem))

    def has_doubts(self) -> bool:
        """Return whether a node has failed requests of late."""
        return not self._is_excused() and bool(self.monitors.reliability.unrecovered())

    async def require(self, when: str, look: Look, *, again: bool) -> None:
        """Wait for the system to work. Raise `ClusterNotReady` if the faults must end."""
        reliability, begin_ns = self.monitors.reliability, self._cluster.now()
        self._clock = self._clock.for_next_gate(again=again)
        gate = await self._waiter(look).wait(when)
        problem = judge(gate, self._settings)
        if problem.state is not State.WORKS:
            self.gates += (gate,)
        for doubt in doubts_at(gate, self._settings):
            reliability.tolerate(doubt.shortfall)
        if ends_faults(problem, self._settings):
            raise problem.as_error()
        if problem.state >= State.LATE:
            self._has_lost_node = True
            self.monitors.background.record.unseen.add(problem.nodes, Unseen.ABSENT)
        elif problem.state is State.UNCLEAR and not problem.has_ended:  # Later gates will not wait.
            self.excused_seconds += seconds(self._cluster.now() - begin_ns)
        reliability.note_connections((await Traffic.of(self._cluster)).connections_behind())

    def _waiter(self, look: Look) -> GateWaiter:
        return GateWaiter(
            monitors=self.monitors,
            settings=self._settings,
            clock=self._clock,
            look=look,
            may_pause=self._may_pause,
            is_excused=self._is_excused,
            announce_second_wait=self.announce_second_wait,
        )

    def _is_excused(self) -> bool:
        """Return whether the run already reports a failed node, and goes on to find a violation."""
        cluster = self._cluster
        crashed = {end.node for end in cluster.unexpected_ends}.difference(cluster.running())
        expects_crashes = "crash" in self._settings.expected_failures
        return self._has_lost_node or (bool(crashed) and not expects_crashes)


async def finish_load(live: Live, gate: Gate, stop: Stop | None, health: TargetHealth) -> UnderLoad:
    """Heal and wait at the last *gate*, unless *stop* has ended the faults for another reason."""
    healed_ns, was_stopped = None, False
    if stop is None or stop.code is StopCode.TOO_LONG:
        live.progress.phase = "healing"
        await heal_all(live.cluster)
        healed_ns = live.cluster.now()
        was_stopped = await unless_stopped(gate.at_end(), live.progress.stop) is None
    failure, no_recovery = stop.failure if stop else None, None
    if isinstance(failure, NoRecoveryFromPowerLoss):
        no_recovery = NoRecovery(failure.fault, str(failure))
    reliability = health.monitors.reliability
    return UnderLoad(
        gates=health.gates,
        stop_problem=str(failure) if failure else "",
        no_recovery=no_recovery,
        healed_ns=healed_ns,
        was_stopped=was_stopped,
        failing={node: tuple(reliability.samples[node]) for node in reliability.unrecovered()},
        hidden_work=health.monitors.background.record.hidden_work(),
        had_second_wait=health.had_second_wait,
        catch_up=stop.catch_up if stop else None,
        sweep_could_not_read=isinstance(failure, Unreadable),
        other_causes=OtherCauses.of(live.cluster),
    )
