"""Turn a seed into a run, and perform it."""

from __future__ import annotations

import random as global_random
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, redirect_stdout
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any, Final

from huffleraft.lab.calm import PATIENT, Calm, Patience
from huffleraft.lab.interface import ServerClass
from huffleraft.lab.membership_calm import MembershipCalm
from huffleraft.lab.membership_storm import INITIAL_VOTERS, SERVERS, MembershipStorm
from huffleraft.lab.prints import Prints
from huffleraft.lab.programs.program import Program
from huffleraft.lab.rules import Broken, Stage, Stalled
from huffleraft.lab.storm import BACKLOGS, Misplacement, Storm
from huffleraft.lab.watchdog import watching
from huffleraft.lab.world import Action, World

ENTRIES_PER_STEP: Final = 50
"""So many entries in messages count as one step, because they take about as long."""


@dataclass(frozen=True)
class Run:
    """The *actions* of the run with the number *seed*, among *size* servers.

    If *calm* is set, those servers must make progress after the actions.
    """

    seed: int
    size: int
    actions: tuple[Action, ...] = ()
    calm: tuple[int, ...] = ()
    spare: int = 0
    """How many of the servers are not voters at first."""


@dataclass(frozen=True)
class Result:
    """A *run*, the *world* in which it happened, and the rule that it broke, if any."""

    run: Run
    world: World
    calm: Calm | None
    broken: Broken | None = None


@dataclass
class Search:
    """Performs runs of the class *server* under the rules of *stage*, inside `guarded`."""

    server: ServerClass
    stage: Stage
    is_isolated: bool = False
    """Whether a program gets a new process for each start, so that no variable can survive."""
    steps: int = field(default=0, init=False)
    _world: World | None = field(default=None, init=False)
    _is_hasty: bool = field(default=False, init=False)

    def guarded(self) -> AbstractContextManager[None]:
        """Return a context in which a server that hangs is interrupted."""
        return self.server.watching() if isinstance(self.server, Program) else self._confined()

    @contextmanager
    def _confined(self) -> Iterator[None]:
        """Discard what the servers print, and keep them from waiting or changing `random`."""
        state, sleep, thread = global_random.getstate(), time.sleep, threading.get_ident()

        def refuse(seconds: Any) -> None:
            if threading.get_ident() == thread:
                raise RuntimeError("a server must not sleep; set a timer instead")
            sleep(seconds)

        try:
            time.sleep = refuse
            with (
                redirect_stdout(Prints(keeps=False)),
                watching(lambda: self._world and self._world.running, lambda: self._is_hasty),
            ):
                yield
        finally:
            time.sleep = sleep
            global_random.setstate(state)

    def new_world(self, run: Run, *, detailed: bool = False, hangs: bool = False) -> World:
        """Return a world for *run*. If that *hangs*, the world notices it sooner."""
        self._is_hasty, careful = hangs and not detailed, hangs
        if isinstance(self.server, Program):
            self.server.begin_run(is_isolated=self.is_isolated, hangs=hangs)
            careful = False
        else:
            global_random.seed(run.seed)
        self._world = World(
            self.server,
            self.stage,
            run.size,
            run.seed,
            initial_voters=run.size - run.spare,
            detailed=detailed,
            careful=careful,
        )
        return self._world

    def perform(
        self, run: Run, world: World, storm: Callable[[], None], patience: Patience = PATIENT
    ) -> Result:
        """Start the servers, and call *storm*, which takes the steps that include faults.

        If `run.calm` names any servers, they must then make progress without further faults.
        """
        calm = None
        try:
            for node in world.nodes:
                world.take(Action(-node, "start", node))
            storm()
            if run.calm:
                kind = MembershipCalm if self.stage is Stage.MEMBERSHIP else Calm
                calm = kind(world, run.calm, Random(run.seed))
                calm.demand_progress(patience)
        except Broken as broken:
            # A step that breaks a rule in the calm can be shrunk like those of the storm.
            if not isinstance(broken, Stalled):
                run, calm = replace(run, calm=()), None
            steps = world.steps[run.size : calm.first_step if calm else None]
            return Result(
                replace(run, actions=tuple(one.action for one in steps)), world, calm, broken
            )
        finally:
            active = sum(bool(step.packets or step.action.packet) for step in world.steps)
            self.steps += active + (len(world.steps) - active) // 10 + 1
            self.steps += world.referee.entries_sent // ENTRIES_PER_STEP
        return Result(run, world, calm)

    def try_seed(self, seed: int) -> Result:
        """Perform the run that *seed* stands for. The first runs are the simplest."""
        random = Random(seed)
        if self.stage is Stage.MEMBERSHIP:
            return self._try_changes(seed, random)
        size = 3 if seed < 10 else random.choice((3, 3, 3, 4, 5, 5, 5))
        has_backlog = self.stage >= Stage.REPLICATION and seed % 16 == 13
        has_snapshot = self.stage >= Stage.SNAPSHOTS and seed > 10 and seed % 8 == 4
        has_contest = self.stage == Stage.SNAPSHOTS and seed % 16 == 9
        size = 5 if has_backlog else 3 if has_snapshot or has_contest else size
        nodes = range(1, size + 1)
        length = min(10 * seed, random.choice((100, 200, 400, 800)))
        majority = sorted(random.sample(nodes, size // 2 + 1)) if seed else nodes
        calm = random.choice((nodes, majority)) if seed else nodes
        has_calm = seed < 10 or has_snapshot or random.random() < 0.2
        # In a bare majority, no healthy server can cover for one that is stuck.
        is_bare = not has_calm and (self.stage == Stage.ELECTIONS or seed % 3 == 0)
        # A sticky leader can keep rivals from campaigning.
        is_leaderless = self.stage == Stage.ELECTIONS and seed >= 10 and seed % 8 in {2, 3}
        run = Run(seed, size, calm=tuple(calm if has_calm else majority if is_bare else ()))
        world = self.new_world(run)

        def rage() -> None:
            has_reigns = has_backlog or has_snapshot or has_contest or random.choice((True, False))
            storm = Storm(world, random, has_reigns=has_reigns)
            if has_backlog:
                is_long = self.stage == Stage.COMMITMENT and seed % 64 == 13
                storm.hand_over_backlog(BACKLOGS if is_long else BACKLOGS[:-1])
            elif has_snapshot:
                storm.misplace_snapshot(Misplacement(seed % 3))
            elif has_contest:
                storm.contest_snapshot()
            elif not is_leaderless:
                storm.rage(length)
            if is_bare and seed % 2 == 0:
                storm.split_vote(majority)
            elif seed > 10 and seed % 4 == 3:
                storm.shuffle_votes()

        return self.perform(run, world, rage)

    def _try_changes(self, seed: int, random: Random) -> Result:
        calm = tuple(range(1, SERVERS + 1)) if seed < 10 or seed % 2 else ()
        has_rivals = seed % 8 == 6  # Their changes can split only an even number of voters.
        spare = SERVERS - (4 if has_rivals else INITIAL_VOTERS[seed % len(INITIAL_VOTERS)])
        world = self.new_world(run := Run(seed, SERVERS, calm=calm, spare=spare))
        rounds, has_reigns = min(seed // 2, random.choice((3, 4, 6))), random.random() < 0.75

        def rage() -> None:
            storm = MembershipStorm(world, random, has_reigns=has_reigns or has_rivals)
            if has_rivals:
                storm.compete()
            elif seed % 4 == 3:
                storm.rage(rounds // 4)
                storm.interrupt_change()
            else:
                storm.rage(rounds)

        return self.perform(run, world, rage)
