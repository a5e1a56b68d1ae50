"""The process of one mutant, which parts into one for each layer."""

from __future__ import annotations

import os
import resource
from collections.abc import Sequence
from importlib import import_module
from multiprocessing.connection import Connection

from jepsen_lite.targets.huffleraft.planted_bugs.patching import install
from tests.tools.known_bugs.catalogue import BUGS
from tests.tools.known_bugs.layers.budget import Budget

MEMORY = 2 << 30
"""Bytes that a mutant may take; one that makes lists for ever is to end before the machine does."""
MOST_SECONDS = 600
"""Of CPU, where steps are counted: one that hangs within a step is to end, too."""


def try_out(
    row: str, layers: Sequence[str], seconds: float, steps: float, answers: Connection
) -> None:
    """Patch the core, and only then import what looks at it; *answers* what came of each layer.

    A layer that ends otherwise than by its answer is passed over.
    """
    os.setsid()  # so that whoever has heard enough can end all that is forked here
    nowhere = os.open(os.devnull, os.O_RDWR)
    for stream in (0, 1, 2):
        os.dup2(nowhere, stream)
    most = int(min(seconds * 2 + 30, MOST_SECONDS))
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY, MEMORY))
    resource.setrlimit(resource.RLIMIT_CPU, (most, most))
    install(row, BUGS[row].patches)
    for layer in layers:
        # Imported here, what layers share is imported once.
        look = import_module(f"tests.tools.known_bugs.layers.{layer}").look
        if child := os.fork():
            os.waitpid(child, 0)
            continue
        try:
            outcome = look(row, Budget(seconds, steps))
            cost = outcome.steps, round(outcome.seconds, 2)
            answers.send((layer, outcome.verdict.value, outcome.by, *cost))
        finally:
            os._exit(0)
