"""Inject a single fault into a huffleraft cluster, and measure its effect on terms and logs."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from random import Random

from jepsen_lite.nemeses.faults import Fault
from jepsen_lite.nemeses.faults.injection import Injection
from jepsen_lite.nemeses.inject import ActiveFault, inject
from jepsen_lite.nemeses.journal import Journal
from jepsen_lite.targets.huffleraft.cluster.cluster import Cluster
from jepsen_lite.targets.huffleraft.nemeses.effects import (
    RaftWitness,
)


@asynccontextmanager
async def injected(
    fault: Fault,
    cluster: Cluster,
    journal: Journal,
    *,
    kind: str,
    dice: Random,
    target: Collection[str] = (),
    unseats: bool = False,
    outdates: bool = False,
    still_down: Collection[str] = (),
    keep_down: Collection[str] = (),
    part_of: str | None = None,
) -> AsyncIterator[ActiveFault]:
    """Inject *fault* on entering the block, and undo it on exit, even after an exception.

    - *dice* is a random number generator. It decides in advance whether each cut link will deliver
      or drop its held data.
    - If *unseats* is true, the fault counts as effective only if a node outside *target* becomes
      leader in a higher term.
    - If *outdates* is true, the fault counts as effective only if each node in *target* falls far
      enough behind to need a snapshot.
    - *still_down* and *keep_down* are those of `Injection`, and *part_of* is that of `FaultRecord`.

    Raise `ProxyFailed` if the proxy fails.
    """
    injection = Injection(cluster, still_down, keep_down)
    witness = RaftWitness(cluster, unseats, outdates)
    async with inject(
        fault, injection, journal, kind, dice, target, witness, part_of=part_of
    ) as active:
        yield active
