"""Shrink a failing run by removing every step that is not needed to make it fail.

The search tries these simplifications in order:

1. Remove faults, together with the operations that ran at about the same time.
2. Remove the operations on keys that the failed check's message does not mention.
3. Remove whole clients, and then single operations.
4. Simplify and shorten the remaining faults.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final, TypeVar

import msgspec

from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.folders import new_temporary_folder
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.shrink.delta_debugging import minimize
from jepsen_lite.targets.huffleraft.shrink.steps import (
    Step,
    Steps,
    TimedFault,
    TimedOperation,
    recorded_steps,
    shorten_gaps,
)
from jepsen_lite.targets.huffleraft.shrink.subprocesses import Replays
from jepsen_lite.targets.huffleraft.simulation.subprocesses import SimulationFailed

T = TypeVar("T")

AROUND_SECONDS: Final = 1.0
"""Operations within this many seconds of a fault are kept or removed together with the fault."""

SEEDS: Final = 3
"""How many seeds to try when reproducing the failure. Each gives different network latencies."""

SHORT_SECONDS: Final = 0.5
"""A fault that lasts at most this long is not shortened further."""


@dataclass(frozen=True, slots=True)
class _Failure:
    """A failed replay: the steps that it actually executed, and the message of the failed check."""

    executed: Steps
    message: str


class Shrinking:
    """A search for the fewest steps that still make the check named *check* fail.

    The search runs up to *jobs* replays at a time, and calls *tell* with a progress line for each
    replay.
    """

    def __init__(
        self, plan: Plan, steps: Steps, check: str, jobs: int, tell: Callable[[str], None]
    ) -> None:
        self.plan = plan
        self.steps = steps
        """The smallest failing list of steps found so far."""
        self.tries = 0
        self.is_done = False
        """Whether the search has run to completion."""
        self._check = check
        self._jobs = jobs
        self._tell = tell
        self._replays = Replays(plan)
        self._cache: dict[bytes, _Failure | None] = {}
        """A cache of the outcome of each replay, keyed by its encoded steps."""

    async def repeats(self) -> bool:
        """Return whether replaying all steps reproduces the failure. A few seeds are tried.

        On success, `plan` is updated with the seed that reproduced the failure. Raise
        SimulationFailed if a replay crashes.
        """
        for seed in range(self.plan.seed, self.plan.seed + SEEDS):
            await self.close()
            self.plan = replace(self.plan, seed=seed)
            self._replays, self._cache = Replays(self.plan), {}
            if await self._replay(self.steps) is not None:
                return True
        return False

    async def shrink(self) -> None:
        """Run the search. If it is cancelled, `steps` holds the best result so far."""
        await self._keep_named_keys()
        faults, operations = _split(self.steps)
        await self._minimize(
            faults, lambda kept: _around(kept, operations) if kept else _split(self.steps)[1]
        )
        await self._keep_named_keys()
        faults, operations = _split(self.steps)
        # Put first the clients that may use any node, so that the search removes them first. Steps
        # that name a specific node tell the reader more, so we prefer to keep those.
        operations.sort(key=lambda one: one.node is not None)
        clients = list(dict.fromkeys(one.client for one in operations))
        await self._minimize(
            clients, lambda kept: [*faults, *(one for one in operations if one.client in kept)]
        )
        # Get the faults and operations again, because removing clients changed their start times.
        shifted_faults, left = _split(self.steps)
        await self._minimize(left, lambda kept: [*shifted_faults, *kept])
        for at in range(len(self.steps)):
            for simpler in (self._simplify, _shorten):
                while (step := simpler(self.steps[at])) is not None:
                    steps = [*self.steps[:at], step, *self.steps[at + 1 :]]
                    if not await self._fails(steps):
                        break
                    self.steps = steps
        self.is_done = True

    async def close(self) -> None:
        """Stop the subprocesses that run the replays."""
        await self._replays.close()

    async def _minimize(self, parts: Sequence[T], build: Callable[[Sequence[T]], Steps]) -> None:
        """Remove as many *parts* as possible while the replay still fails.

        *build* turns the remaining parts into the steps to replay.
        """

        async def fails(kept: Sequence[T]) -> bool:
            return await self._fails(shorten_gaps(build(kept)))

        async for kept in minimize(parts, fails, self._jobs):
            self.steps = shorten_gaps(build(kept))

    async def _keep_named_keys(self) -> None:
        """Try to keep only the operations whose keys appear in the failure message.

        The other operations are dropped only if the replay still fails without them.

        This method also replaces the recorded steps with the steps that the replay executed. Their
        node ids then refer to the nodes of the replay, not to those of the original run.
        """
        failure = await self._replay(self.steps)
        assert failure is not None, "these steps are known to fail"
        faults, operations = _split(failure.executed)
        named = [one for one in operations if one.key in failure.message]
        for steps in (shorten_gaps([*faults, *named]), failure.executed):
            if await self._fails(steps):
                self.steps = steps
                return

    async def _fails(self, steps: Steps) -> bool:
        try:
            return await self._replay(steps) is not None
        except SimulationFailed:
            return False  # a crash is not the failure that we are shrinking

    async def _replay(self, steps: Steps) -> _Failure | None:
        """Replay *steps*, or look up the result in the cache.

        Return the failure, or None if the check did not fail.
        """
        known = msgspec.json.encode(steps)
        if known not in self._cache:
            self.tries += 1
            trying = counted(len(steps), "step")
            self._tell(f"replay {self.tries}: trying {trying}, best so far {len(self.steps)}")
            self._cache[known] = await self._replay_uncached(steps)
        return self._cache[known]

    async def _replay_uncached(self, steps: Steps) -> _Failure | None:
        folder = new_temporary_folder("shrink")
        try:
            found = (await self._replays.replay(steps, folder)).check(self._check)
            if found.valid is not Verdict.FALSE:
                return None
            return _Failure(recorded_steps(folder), found.message)
        finally:
            shutil.rmtree(folder)

    def _simplify(self, step: Step) -> Step | None:
        """Return *step* with a simpler form of its fault, or None if there is none."""
        if not isinstance(step, TimedFault):
            return None
        plain = msgspec.structs.replace(step, fault=step.fault.simplified(self.plan.config.nodes))
        return None if plain == step else plain


def _shorten(step: Step) -> Step | None:
    """Return a copy of *step* with half the duration, or None if it cannot be shortened."""
    if not isinstance(step, TimedFault) or step.seconds <= SHORT_SECONDS:
        return None
    return msgspec.structs.replace(step, seconds=round(step.seconds / 2, 3))


def _split(steps: Steps) -> tuple[list[TimedFault], list[TimedOperation]]:
    """Split *steps* into faults and operations."""
    return (
        [step for step in steps if isinstance(step, TimedFault)],
        [step for step in steps if isinstance(step, TimedOperation)],
    )


def _around(faults: Sequence[TimedFault], operations: Sequence[TimedOperation]) -> Steps:
    """Return *faults*, plus the *operations* that began within `AROUND_SECONDS` of a fault."""
    spans = [
        (one.begin - AROUND_SECONDS, one.begin + one.seconds + AROUND_SECONDS) for one in faults
    ]
    near = (one for one in operations if any(begin <= one.begin <= end for begin, end in spans))
    return [*faults, *near]
