"""An independent record of each host's promise not to vote, and the checks of leases. O5

A stale read needs a broken promise and a well-timed election, so each half is checked on its own:

- PromiseKept: a member that has responded to a leader cannot vote before its promise ends.
- LeasePromised: a read without a round trip uses a lease that the promises of a quorum outlast.
- LeaseExclusion: no later term has had a leader at the time of such a read.

Times are true ones. A replica sees them multiplied by the rate of its host's clock.
"""

from huffleraft import core
from huffleraft.core.invariants import require
from huffleraft.driver import Timing
from huffleraft.driver.replica.packets import decode_packet

_MOMENT = 1e-6
"""A time that is longer than any rounding error, and shorter than any timer."""
_NONE = (0, 0.0)
_REQUESTS = core.AppendEntriesRequest | core.InstallSnapshotRequest
_RESPONSES = core.AppendEntriesResponse | core.InstallSnapshotResponse


class Promise:
    """The `term` of the leader that has the promise of *host*, and the time `until` it ends."""

    def __init__(self, host):
        self._host, self._world = host, host.world
        self.release()

    def release(self):
        """Free the member to vote. From now on, no lease may rely on its earlier responses."""
        self.term, self.until = self._owed = _NONE

    def restart(self, timing, limits):
        self._seconds = (timing or Timing()).election_min / self._host.rate if limits.lease else 0
        self._owed = _NONE
        if self._world.now + self._seconds < self.until:
            self._world.reached["restarts under a longer promise"] += 1

    def stepped(self, old, event, new, clock):
        now = clock / self._host.rate
        message = event.message if isinstance(event, core.Received) else None
        if self._seconds and isinstance(message, _REQUESTS) and message.term == new.current_term:
            self._owed = message.term, now + self._seconds
        if new.vote == old.vote or new.vote.voted_for is None:
            return
        if _is_transfer(message):
            self._world.reached["votes in a transfer"] += 1
        elif self.term:
            self._world.reached["votes after a promise"] += 1
            self._check(now)
        self.release()

    def sent(self, data):
        """Note a packet that leaves. A response to a leader makes the promise binding."""
        if self._owed > (self.term, self.until):
            body = decode_packet(data).body
            if isinstance(body, _RESPONSES) and body.term == self._owed[0]:
                self.term, self.until = self._owed

    def check_timers(self):
        """Check that the member would keep its promise if it heard from no leader again."""
        host, now = self._host, self._world.now
        if now < self.until and host.replica._driver.halted is None:
            expiry = min(_expiry(host, core.Timer.STICKINESS), _expiry(host, core.Timer.ELECTION))
            self._check(expiry if host.server.is_sticky else now)

    def _check(self, votes_at):
        host = self._host
        if host.server.configuration.electors == (host.id,):
            self.release()  # an only voter does not wait
        if host.is_checked:
            early = self.until - votes_at
            require(early < _MOMENT, "PromiseKept", "{} can vote {:.3f} s early", host.name, early)


def check_lease(leader, *, is_served):
    """Check a lease read on the host *leader*, if it *is_served* without a round trip."""
    world, server = leader.world, leader.server
    if not is_served:
        if (lease := getattr(server.role, "lease", None)) and lease.held:
            world.reached["leases that lacked promises"] += 1
        return
    term, configuration = server.current_term, server.configuration
    read = f"{server.id} serves a read in term {term} at {world.now:.3f} s"
    require(term >= world.observer.newest_term, "LeaseExclusion", "{}, but has been replaced", read)
    expiry = _expiry(leader, core.Timer.LEASE)
    promises = {host.id: host.promise for host in world.hosts.values()}
    bound = [node for node, one in promises.items() if one.term == term and one.until > expiry]
    is_promised = configuration.is_quorum({server.id, *bound})
    require(is_promised, "LeasePromised", "{}, but only the promises of {} outlast it", read, bound)
    if not configuration.is_quorum({server.id}):
        world.reached["lease reads"] += 1
        if set(configuration.voters) != set(leader.members or ()):
            world.reached["lease reads after a membership change"] += 1


def _expiry(host, timer):
    return host.replica._driver._timers.deadline(timer) / host.rate


def _is_transfer(message):
    if isinstance(message, core.RequestVoteRequest):
        return message.leadership_transfer
    return isinstance(message, core.TimeoutNow)
