"""The worker process for one planted bug, which forks once for each kind of test."""

from __future__ import annotations

import os
import resource
from collections.abc import Sequence
from importlib import import_module
from multiprocessing.connection import Connection

from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS
from tests.bugs.known_bugs.layers.budget import Budget

MEMORY = 2 << 30
"""The memory limit in bytes, which stops a bug that allocates in an endless loop."""
MOST_SECONDS = 600
"""The limit on CPU seconds if the budget is in steps, which stops a bug that hangs in a step."""


def try_out(
    row: str,
    layers: Sequence[str],
    seconds: float,
    steps: float,
    first_seed: int | None,
    answers: Connection,
) -> None:
    """Plant a bug, run each kind of test against it, and send the outcomes to the parent process.

    *row* is the bug's id, and *answers* is the pipe to the parent. Nothing is sent for a test whose
    process dies.
    """
    os.setpgid(0, 0)  # so that the parent can kill this process and its forks together
    nowhere = os.open(os.devnull, os.O_RDWR)
    for stream in (0, 1, 2):
        os.dup2(nowhere, stream)
    most = int(min(seconds * 2 + 30, MOST_SECONDS))
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY, MEMORY))
    resource.setrlimit(resource.RLIMIT_CPU, (most, most))
    patch_imports(BUGS[row].patches)
    for layer in layers:
        # Import before the fork, so that shared modules are imported only once.
        look = import_module(f"tests.bugs.known_bugs.layers.{layer}").look
        if child := os.fork():
            os.waitpid(child, 0)
            continue
        try:
            outcome = look(row, Budget(seconds, steps, first_seed))
            cost = outcome.steps, round(outcome.seconds, 2)
            answers.send((layer, outcome.verdict.value, outcome.by, *cost, outcome.seed))
        finally:
            os._exit(0)
