"""`JobProgress`: how far the jobs had come at the latest wait."""

from __future__ import annotations

from dataclasses import dataclass

from jepsen_lite.run.recovery.workers.job_watch import JobWatch


@dataclass(slots=True)
class JobProgress:
    """The final reads continue from here, instead of waiting for the same jobs again."""

    jobs: JobWatch
    """The jobs of the latest wait. It is set at the start, because a fault may cancel the wait."""
    stuck: tuple[str, ...] = ()
    """The workers that stopped although jobs were waiting, if the latest gate failed for that."""
    finished: int = 0
    """How many jobs had been finished when a gate last read them."""
    has_fallen_behind: bool = False
    """Whether a gate gave up on a shrinking backlog. Later gates then need only one job."""
