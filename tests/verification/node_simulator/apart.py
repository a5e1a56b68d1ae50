"""Runs a seed in a forked process, and classifies the result for the kill matrix."""

from __future__ import annotations

import os
import pickle
import time
from dataclasses import dataclass

from jepsen_lite.targets.huffleraft.simulation.system import Clock
from tests.bugs.known_bugs.outcome import Verdict, judge
from tests.verification.node_simulator.running import run


@dataclass(frozen=True, slots=True)
class Told:
    """The result of running one seed."""

    verdict: Verdict
    by: str
    """The check that failed, or "" if none did."""
    steps: int
    seconds: float
    """CPU time."""


def run_apart(seed: int, clock: Clock, *, alone: bool = False) -> Told:
    """Call `running.run` in a fork. `system.install` must have been called in this process."""
    reading, writing = os.pipe()
    if (child := os.fork()) == 0:
        with os.fdopen(writing, "wb") as answer:
            pickle.dump(_told(seed, clock, alone), answer)
        os._exit(0)  # nodes that were killed must not clean up now either
    os.close(writing)
    with os.fdopen(reading, "rb") as answer:
        data = answer.read()
    os.waitpid(child, 0)
    if not data:
        return Told(Verdict.BROKEN, "a process that died", 0, 0.0)
    told = pickle.loads(data)  # from our own fork
    assert isinstance(told, Told)
    return told


def _told(seed: int, clock: Clock, alone: bool) -> Told:
    begun = time.process_time()
    try:
        tally = run(seed, clock, alone=alone)
    except Exception as error:  # noqa: BLE001  # `judge` classifies any error
        verdict, by = judge(error)
        return Told(verdict, by, 0, time.process_time() - begun)
    return Told(Verdict.SURVIVED, "", tally.steps, time.process_time() - begun)
