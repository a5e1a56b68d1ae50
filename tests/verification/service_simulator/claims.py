"""Compares what nodes and lock holders believe with the truth, long before a wrong belief harms."""

from bisect import bisect_left

from huffleraft.client.locking.locks import Claim
from huffleraft.kv.lease_deadlines import LeaseDeadlines
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator.conditions import DELAY


class Claims:
    def __init__(self, world):
        self._world = world
        self._history = [(0.0, 0)]
        """Pairs of a time and an index that a leader had applied by then."""
        self._renewed = {}
        """For each lease, when a node last started its TTL."""
        world.checks.append(self._check_nodes)
        for name in ("renew", "forget"):
            setattr(LeaseDeadlines, name, self._recording(getattr(LeaseDeadlines, name)))
        is_held = Claim.is_held.fget
        Claim.is_held = property(lambda claim: is_held(claim) and self._check_lock(claim))

    def _recording(self, method):
        def record(deadlines, lease):
            self._renewed[lease] = self._world.now
            return method(deadlines, lease)

        return record

    def _check_lock(self, claim):
        """Check that a holder does not count its TTL from a later time than the cluster does."""
        if claim.is_granted and claim.lease:
            life, began = NODE.get(), claim.expiry._time - claim.ttl
            late = (life.clock.true_time(began) if life else began) - self._renewed[claim.lease]
            text = f"the holder of {claim.key} counts its TTL from {late:.3f} s after its renewal"
            self._world.require(late < 1e-6, "claims-true", text)
        return True

    def _check_nodes(self):
        world, leader = self._world, self._world.cluster.leader
        if leader and (applied := leader.process.api._node.applied) > self._history[-1][1]:
            self._history.append((world.now, applied))
        for member in world.cluster.open:
            if member.process.life.is_running and member.process.stays:
                member.process.life.context().run(self._check_staleness, member)
                self._check_links(member)

    def _check_staleness(self, member):
        """Check the figure with which a node decides on `max_staleness`."""
        world, place, node = self._world, self._world.place, member.process.api._node
        if (seconds := node.staleness) is None:
            return
        fresh = world.now - 1.1 * seconds
        is_newest = node.server.current_term == world.cluster.observer.newest_term
        if not (is_newest and node.server.leader == member.id and fresh > world.cluster.elected):
            # Staleness counts from a message's arrival, and a deposed leader notices only late.
            fresh -= 2 * place.round_trip + place.election_min
            if world.cluster.elected > fresh - 5 * place.election_min:
                fresh -= 5 * place.election_min
            if world.conditions.had(DELAY, fresh):
                return
        _, needed = self._history[max(0, bisect_left(self._history, (fresh,)) - 1)]
        text = f"{member.id} claims to be {seconds:.2f} s behind, but lacks index {needed}"
        world.require(node.applied >= needed, "claims-true", text)

    def _check_links(self, member):
        """Check the counters that decide whether a link has room."""
        for peer, link in member.process.api._opened.network._links.items():
            sizes = [sum(map(len, one)) for one in (link._waiting, link._waiting_forwarded)]
            if sizes != link._bytes_waiting:
                text = f"{member.id} counts {link._bytes_waiting} bytes for {peer}, not {sizes}"
                self._world.fail("claims-true", text)
