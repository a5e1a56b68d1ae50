"""Compares what nodes and lock holders believe with the truth, long before a wrong belief harms."""

from bisect import bisect_right
from operator import itemgetter

from huffleraft.core import Leader
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses, internals


class ClaimChecks:
    def __init__(self, world):
        self._world = world
        self._history = [(0.0, 0)]
        """Pairs of a time and an index that a leader had applied by then."""
        self._renewed = {}
        """For each lease, when a node last started its TTL."""

    def start(self):
        self._world.invariants += [self._check_staleness, self._check_contact, self._check_links]
        internals.observe_renewals(self._note_renewal)
        internals.observe_held_locks(self._check_lock)

    def _note_renewal(self, lease):
        self._renewed[lease] = self._world.now

    def _check_lock(self, claim):
        """Check that a holder does not count its TTL from a later time than the cluster does."""
        if claim.is_granted and claim.lease:
            if claim.lease not in self._renewed:
                self._world.fail("claims-true", f"the lease of {claim.key} was never granted")
                return
            life, began = NODE.get(), internals.renewed_at(claim)
            late = (life.clock.true_time(began) if life else began) - self._renewed[claim.lease]
            text = f"the holder of {claim.key} counts its TTL from {late:.3f} s after its renewal"
            self._world.require(late < 1e-6, "claims-true", text)

    def _check_staleness(self, process):
        """Check the figure with which a node decides on `max_staleness`."""
        world, environment = self._world, self._world.environment
        member, node = process.member, internals.node(process.api)
        if node.applied >= self._history[-1][1]:
            if node.applied > self._history[-1][1] and isinstance(node.server.role, Leader):
                self._history.append((world.now, node.applied))
            return
        if (seconds := node.report.staleness) is None:
            return
        missed, index = self._history[bisect_right(self._history, node.applied, key=itemgetter(1))]
        fresh = world.now - 1.1 * seconds
        if missed >= fresh or excuses.removed_node_reports_anything(world, process):
            return
        is_newest = node.server.current_term == world.cluster.observer.newest_term
        has_led = is_newest and node.server.leader == member.id and fresh > world.cluster.elected
        transit = 2 * environment.round_trip + environment.election_min
        world.require(
            not has_led and excuses.of_stale_state(world, process.life, missed, fresh, transit),
            "claims-true",
            f"{member.id} claims to be {seconds:.2f} s behind, but lacks index {index}",
        )

    def _check_contact(self, process):
        """Check that a leader still knows its staleness when the voters change."""
        world, server = self._world, process.api.server
        if not (server.configuration.is_joint and isinstance(server.role, Leader)):
            return
        node = internals.node(process.api)
        is_known = node.applied < server.role.term_start or node.report.staleness is not None
        world.require(
            is_known or excuses.event_makes_a_node_stale(world, process.life, world.now),
            "claims-true",
            f"{server.id} changes the voters, and claims never to have heard from a quorum",
        )

    def _check_links(self, process):
        """Check the counters that decide whether a link has room."""
        for peer, counted, size in internals.bytes_waiting(process.api):
            if counted != size:
                text = f"{process.name} counts {counted} bytes for {peer}, not {size}"
                self._world.fail("claims-true", text)
