"""Which nodes finish jobs, pass them on, or serve other nodes."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.run.recovery.workers.standbys import Group
from jepsen_lite.run.recovery.workers.traffic import Traffic


@dataclass(frozen=True, slots=True)
class Roles:
    """What the nodes of *cluster* have been seen to do. The two sets only grow."""

    cluster: BaseCluster
    finishers: set[str] = field(default_factory=set)
    """The nodes that have ever finished a job."""
    relays: set[str] = field(default_factory=set)
    """The nodes that finish no job, but without which none is finished."""

    def __iter__(self) -> Iterator[Group]:
        roles, nodes = self.cluster.roles, self.cluster.nodes
        for role in dict.fromkeys(map(roles.get, nodes)):
            yield tuple(node for node in nodes if roles.get(node) == role)

    def groups(self, spare: Collection[str]) -> list[Group]:
        """Return the roles. If a role of *spare* nodes has done jobs, all workers form a group."""
        if any(self.do_jobs(role) and set(role).issubset(spare) for role in self):
            return [self.job_nodes(), *(role for role in self if not self.do_jobs(role))]
        return list(self)

    def do_jobs(self, group: Group) -> bool:
        """Return whether a node of *group* has finished a job."""
        return not self.finishers.isdisjoint(group)

    def job_nodes(self) -> Group:
        """Return all nodes of the roles that finish jobs."""
        return tuple(node for role in self if self.do_jobs(role) for node in role)

    def workers(self, traffic: Traffic) -> tuple[str, ...]:
        """Return the nodes that finish or relay jobs, or else those that only call other nodes."""
        if finishing := self.job_nodes():
            return tuple(sorted({*finishing, *self.relays}))
        return traffic.callers()

    def unproven(self, traffic: Traffic) -> list[str]:
        """Return the nodes that neither serve others nor have a known part in the jobs."""
        known = {*self.job_nodes(), *self.relays}
        return [node for node in traffic.callers() if node not in known]
