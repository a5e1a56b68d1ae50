"""`Baseline`: how reliable each node was before the first fault, and what has been tolerated."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product, takewhile
from typing import Self

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.statistics.samples import (
    FEW,
    MANY,
    Result,
    Sample,
    repeated_messages,
    share_of,
    since_first_success,
)
from jepsen_lite.run.recovery.statistics.shortfall import Shortfall
from jepsen_lite.support.shares import Share


@dataclass(frozen=True, slots=True)
class Baseline:
    """What is expected of the nodes with clients. The default is empty, and expects nothing."""

    samples: dict[str, list[Sample]] = field(default_factory=dict)
    """The requests before the first fault to each node's role, without its standbys."""
    active: dict[tuple[str, ...], int] = field(default_factory=dict)
    """How many nodes of each role must serve. A failover changes which ones they are."""
    usual: dict[tuple[str, Result], Share] = field(default_factory=dict)
    """The share of each counted kind of result at each node. Only `tolerate` changes it."""
    _tolerated: defaultdict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    """The messages of each node's refusals that have already narrowed the pass."""

    @classmethod
    def of(cls, cluster: BaseCluster, samples: Mapping[str, Sequence[Sample]]) -> Self:
        """Measure it from the *samples* of each node of *cluster* that has clients."""
        baseline, roles, nodes = cls(), cluster.roles, cluster.with_clients()
        for role in dict.fromkeys(map(roles.get, nodes)):
            baseline._add_role({node: samples[node] for node in nodes if roles.get(node) == role})
        return baseline

    def has_standbys(self, node: str) -> bool:
        """Return whether the role of *node* has more nodes than must serve."""
        return any(node in role and active < len(role) for role, active in self.active.items())

    def classified(self, node: str, sample: Sample) -> Sample:
        """Return *sample*, as a known refusal if its message is tolerated at *node*."""
        is_known = sample.result in Result.REFUSED and sample.message in self._tolerated[node]
        return sample._replace(result=Result.KNOWN_REFUSAL) if is_known else sample

    def tolerate(self, shortfall: Shortfall) -> None:
        """Take the results of a lasting *shortfall* as usual from now on."""
        for node, samples in shortfall.evidence.items():
            if shortfall.kind is Result.FAILED:
                self.usual[node, Result.FAILED] = share_of(samples[-MANY:], Result.FAILED)
            else:
                self._tolerated[node] |= repeated_messages(samples, Result.REFUSED)
                latest = [self.classified(node, one) for one in samples[-MANY:]]
                self.usual.update({(node, kind): share_of(latest, kind) for kind in Result.REFUSED})

    def _add_role(self, members: Mapping[str, Sequence[Sample]]) -> None:
        active = {
            node: since_first_success(samples)[-MANY:]
            for node, samples in members.items()
            if not _is_standby(samples)
        }
        self.active[tuple(members)] = len(active)
        # The requests of a single node would often be too few to compare with.
        joint = [one for samples in active.values() for one in samples]
        self.samples.update(dict.fromkeys(members, joint))
        for node, kind in product(members, Result.counted()):
            shares = share_of(joint, kind), share_of(active.get(node, ()), kind)
            self.usual[node, kind] = max(shares, key=lambda share: share.rate)


def _is_standby(samples: Sequence[Sample]) -> bool:
    """Return whether a node has failed and never written, or has kept failing since it wrote."""
    since_write = share_of(takewhile(lambda one: not one.is_write, reversed(samples)))
    has_written = since_write.total < len(samples)
    return since_write.failed >= (FEW if has_written else 1)
