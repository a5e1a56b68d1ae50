"""`Baseline`: how the nodes of one role served their clients before the first fault."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import dropwhile, takewhile
from typing import Final

from jepsen_lite.run.health.samples import Result, Sample, Share, shape_of

SAMPLES_MAX: Final = 300
"""How many requests of each node count. The exact test is slow for many more."""

STANDBY_FAILURES: Final = 5
"""A node that has failed this many requests since its last write is taken for a standby."""


class Baseline:
    """Summarizes the *samples* of each node of a role."""

    def __init__(self, samples: Mapping[str, Sequence[Sample]]) -> None:
        started = {node: since_first_success(own)[-SAMPLES_MAX:] for node, own in samples.items()}
        active = {node: own for node, own in started.items() if not _is_standby(samples[node])}
        every = [one for own in started.values() for one in own]
        self.nodes = tuple(samples)
        self.active = len(active)
        """How many nodes must serve. A failover changes which ones they are."""
        self.operations = {one.request.f for one in every if not one.failed}
        self.errors = {shape_of(one.error) for one in every if one.failed}
        # The requests of a single node would often be too few to compare with.
        joint = Share.of(one for own in active.values() for one in own)
        self.shares = {
            node: max(joint, Share.of(active.get(node, ())), key=lambda share: share.rate)
            for node in samples
        }

    def shows_damage(self, sample: Sample) -> bool:
        """Return whether *sample* failed in a way that neither slowness nor the design explains."""
        return sample.result in {Result.ERROR, Result.HUNG}


def since_first_success(samples: Sequence[Sample]) -> list[Sample]:
    """Return *samples* without the failures of a node that was still starting or reconnecting."""
    return list(dropwhile(lambda one: one.failed, samples))


def _is_standby(samples: Sequence[Sample]) -> bool:
    latest = Share.of(takewhile(lambda one: not one.is_write, reversed(samples)))
    return latest.failed >= (1 if latest.total == len(samples) else STANDBY_FAILURES)
