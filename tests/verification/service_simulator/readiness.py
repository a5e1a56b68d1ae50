"""Checks that a node reports itself as ready only when it has earned that."""

from tests.verification.service_simulator import excuses, internals


class ReadinessChecks:
    def __init__(self, world):
        self._world = world

    def start(self):
        self._world.cluster.on_every_node(self._watch_start)
        self._world.invariants.append(self._check)

    def _watch_start(self, process):
        """Check that a node becomes ready only with all that was committed before its start."""
        world, cluster, node = self._world, self._world.cluster, internals.node(process.api)
        needed, term = cluster.commit_index, cluster.commit_term

        def check():
            if internals.has_caught_up(process.api):
                node.on_change.discard(check)
                world.require(
                    node.applied >= needed
                    or excuses.new_leader_lacks_the_commit_index(world, node, term),
                    "claims-true",
                    f"{process.name} is ready at index {node.applied}, before {needed}",
                )

        node.on_change.add(check)

    def _check(self, process):
        world, node = self._world, internals.node(process.api)
        is_full = process.member.disk.refuses is internals.store(process.api)
        cannot_serve = not node.server.leader or node.closed or is_full
        if cannot_serve and internals.has_caught_up(process.api):
            text = f"{process.name} is ready, but has no leader, is closed or has a full disk"
            world.fail("claims-true", text)
        if is_full and not node.report.disk_full:
            world.fail("claims-true", f"{process.name} does not report its full disk")
