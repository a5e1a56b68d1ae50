"""The bugs of the weekly run: the worst ones, some outside the core, and harmless changes.

Each search is limited by a number of Raft steps instead of by time, so a slow machine gets the same
results. For each bug, the kinds of test and the seeds that caught it in the last full run are tried
first.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from tests.bugs.known_bugs.catalogue import MATRIX, TIER_1, TIER_1_AROUND
from tests.bugs.known_bugs.checks import Breaks
from tests.bugs.known_bugs.layers import ABOVE_CORE, SEARCHING, SEPARATE
from tests.bugs.known_bugs.results import RESULTS, Results
from tests.bugs.known_bugs.running import run_layers, say
from tests.bugs.known_bugs.table import holes_of

STEPS_OF_A_BUG = (30_000, 300_000)
"""The limits of two passes over the layers. Most bugs are caught in the first, short one."""
STEPS_OF_A_CONTROL = 3_000
STEPS_AROUND = 5_000
"""The limit for a harmless change outside the core: one or two clusters, or four machines alone."""
STEPS_OF_A_BUG_AROUND = 80_000
"""The limit for a bug outside the core: about 18 clusters. The search stops at the first catch.

Each seed draws only some kinds of fault, so as few as two seeds in five may catch a bug. Any change
to a node changes which seeds do.
"""


def misses(jobs: int) -> list[str]:
    """Return the bugs that too few kinds of test caught, and any flagged harmless changes."""
    results, saved = Results(), Results(RESULTS)
    controls = [row for row, one in MATRIX.items() if one.breaks is Breaks.NOTHING]
    with ThreadPoolExecutor(jobs) as pool:
        tried = [pool.submit(_try_bug, row, results, saved) for row in TIER_1]
        tried += [pool.submit(_try_around, row, results, saved) for row in TIER_1_AROUND]
        tried += [pool.submit(_try_control, row, results) for row in controls]
        for one in tried:
            one.result()
    return [hole for row in (*TIER_1, *TIER_1_AROUND, *controls) for hole in holes_of(row, results)]


def _try_bug(row: str, results: Results, saved: Results) -> None:
    """Run one kind of test after another on a bug, until two of them have caught it.

    Requiring two ensures that the single-step invariants (`check_step`) are not the only defence.
    """
    layers = [layer for layer in SEPARATE if layer in MATRIX[row].layers]
    layers.sort(key=lambda layer: saved.seconds_to_kill(row, layer))
    for steps in STEPS_OF_A_BUG:
        for layer in layers:
            if not results.killed(row, layer):
                _try_out(row, [layer], steps, results, saved.seed(row, layer))
            if sum(results.killed(row, one) for one in SEPARATE) == 2:
                return


def _try_around(row: str, results: Results, saved: Results) -> None:
    """Run one kind of test after another on a bug outside the Raft core, until one catches it."""
    for layer in sorted(MATRIX[row].layers, key=lambda layer: saved.seconds_to_kill(row, layer)):
        if not any(results.killed(row, one) for one in ABOVE_CORE):
            _try_out(row, [layer], STEPS_OF_A_BUG_AROUND, results, saved.seed(row, layer))


def _try_control(row: str, results: Results) -> None:
    """Run each kind of test on a harmless change. Those with one limit share their imports."""
    layers = [layer for layer in SEARCHING if layer in MATRIX[row].layers]
    if of_core := [layer for layer in layers if layer not in ABOVE_CORE]:
        _try_out(row, of_core, STEPS_OF_A_CONTROL, results)
    if around := [layer for layer in layers if layer in ABOVE_CORE]:
        _try_out(row, around, STEPS_AROUND, results)


def _try_out(
    row: str, layers: list[str], steps: int, results: Results, first_seed: int | None = None
) -> None:
    for one in run_layers(row, layers, steps=steps, first_seed=first_seed):
        say(one)
        results.add(one)
