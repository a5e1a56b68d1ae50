"""Runs each seed in a forked process, so that runs cannot affect each other."""

from __future__ import annotations

import os
import pickle
import time
import traceback
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from jepsen_lite.targets.huffleraft.simulation.system import Clock
from jepsen_lite.targets.huffleraft.small_limits import REACHED
from tests.tools.known_bugs.outcome import Verdict, judge
from tests.tools.node_simulator.running import run
from tests.tools.node_simulator.tally import Progressed, Tally


@dataclass(frozen=True, slots=True)
class Told:
    """The result of running one seed."""

    verdict: Verdict
    by: str
    """The check that failed, or "" if none did."""
    steps: int
    seconds: float
    """CPU time."""
    text: str
    """A human-readable result: a traceback, or statistics."""
    reached: Counter[str] = field(default_factory=Counter)
    """How often each limit was reached."""
    situations: tuple[str, ...] = ()
    """What a progress run has covered."""


def run_apart(seed: int, clock: Clock, *, alone: bool = False) -> Told:
    """Call `running.run` in a fork. `system.install` must have been called in this process."""
    return in_a_fork(partial(run, seed, clock, alone=alone))


def in_a_fork(simulation: Callable[[], Tally | Progressed]) -> Told:
    """Call *simulation* in a fork, and return its result or its error."""
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        with os.fdopen(writing, "wb") as answer:
            pickle.dump(_told(simulation), answer)
        os._exit(0)  # nodes that were killed must not clean up now either
    os.close(writing)
    with os.fdopen(reading, "rb") as answer:
        data = answer.read()
    os.waitpid(child, 0)
    if not data:
        return Told(Verdict.BROKEN, "a process that died", 0, 0.0, "exited without a result")
    told = pickle.loads(data)  # from our own fork
    assert isinstance(told, Told)
    return told


def _told(simulation: Callable[[], Tally | Progressed]) -> Told:
    begun = time.process_time()
    try:
        tally = simulation()
    except Exception as error:  # noqa: BLE001  # `judge` classifies any error
        verdict, by = judge(error)
        return Told(verdict, by, 0, time.process_time() - begun, traceback.format_exc())
    seconds = time.process_time() - begun
    situations = tally.situations if isinstance(tally, Progressed) else ()
    return Told(Verdict.SURVIVED, "", tally.steps, seconds, str(tally), REACHED, situations)
