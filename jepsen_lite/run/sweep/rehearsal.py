"""The rehearsal: a trial without a fault, which shows whether the checkpoints themselves do harm.

`Sweep.begin` performs it, and this module handles its failure.

A user's `final()` may close or drain the system, because other runs call it only at their end. If
such a workload fails without a fault, the run discards its cluster, and starts another one.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.leftovers import clean
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.run.sweep.checkpoint import Passed
from jepsen_lite.support.folders import DISCARDED, remove_data, remove_secrets
from jepsen_lite.user_code.hooks import describe
from jepsen_lite.workload.catalogue.base import Workload, overrides

ROUNDS: Final = 2
"""How often load and another checkpoint follow the first one. Only a repetition may do harm."""


class RehearsalFailed(Exception):  # noqa: N818  # our style omits the Error suffix
    """A user's workload has failed after its first final requests, and before any fault."""


def has_own_final(workload: Workload) -> bool:
    """Return whether *workload* has final requests that a user's code may choose or perform."""
    kind = type(workload)
    is_shipped = kind.__module__.startswith("jepsen_lite.")
    return overrides(kind, "final") and not is_shipped


def require_repeatable(first: Passed, last: Passed) -> None:
    """Raise `RehearsalFailed` if the *last* checkpoint has shown less than the *first*."""
    if first.requests and not last.requests:
        raise RehearsalFailed("final() returned no requests when it was called again")
    if last.doubt and not first.doubt:
        raise RehearsalFailed(last.doubt.rstrip("."))


def discard(folder: Path, kept: Collection[Path], error: Exception) -> Gap:
    """Set aside the files of the stopped cluster that ended with *error*, and return the gap.

    The paths in *kept* were in the run's *folder* before that cluster started.
    """
    while isinstance(error, ExceptionGroup):
        error = error.exceptions[0]
    why = str(error) if isinstance(error, RehearsalFailed) else describe(error.__cause__ or error)
    clean(folder)
    remove_secrets(folder)
    remove_data(folder)
    paths = set(folder.iterdir()).difference(kept)
    (folder / DISCARDED).mkdir()
    for path in paths:
        path.rename(folder / DISCARDED / path.name)
    return Gap(
        GapCode.PARTLY_CHECKED,
        EVERY_MESSAGE,
        "the final state was not read after each trial, because the workload did not work after "
        f"final(), even without a fault ({why.splitlines()[0]})",
        f"make final() repeatable; if it is, look for a bug in the run's folder {DISCARDED}",
    )
