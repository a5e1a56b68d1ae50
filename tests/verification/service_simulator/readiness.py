"""Checks that a node reports itself as ready only when it has earned that."""

from huffleraft.service.status import _has_caught_up


class Readiness:
    def __init__(self, world):
        self._world = world
        world.cluster.on_every_node(self._watch_start)
        world.checks.append(self._check)

    def _watch_start(self, process):
        """Check after every iteration of the new node, because it may be behind only briefly."""
        world, cluster, node = self._world, self._world.cluster, process.api._node
        needed, term = cluster.commit_index, cluster.commit_term

        def check():
            if _has_caught_up(process.api._opened):
                node.on_change.discard(check)
                # A new leader may not know yet what its predecessor has committed.
                is_exact = term == node.server.current_term
                text = f"{process.name} is ready at index {node.applied}, before {needed}"
                world.require(node.applied >= needed or not is_exact, "claims-true", text)

        node.on_change.add(check)

    def _check(self):
        for process in (one.process for one in self._world.cluster.open):
            node, opened, disk = process.api._node, process.api._opened, process.member.disk
            is_full = disk.refuses is opened.store
            if not node.server.leader or node.closed or is_full:
                text = f"{process.name} is ready, but has no leader, is closed or has a full disk"
                self._world.require(not _has_caught_up(opened), "claims-true", text)
            text = f"{process.name} does not report its full disk"
            self._world.require(node.disk_full or not is_full, "claims-true", text)
