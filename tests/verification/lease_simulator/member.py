"""One host of a `Replica`, and an independent record of its promise not to vote."""

from collections import Counter
from random import Random

from huffleraft import core
from huffleraft.core.invariants import require
from huffleraft.driver import Replica, Timing

MOMENT = 1e-6
"""A time that is longer than any rounding error, and shorter than any timer."""


class Member:
    """Times are true ones. The replica sees them multiplied by the `rate` of its clock."""

    def __init__(self, name: str, voters: str, rng: Random, counts: Counter[str]) -> None:
        self.name, self._rng, self._counts = name, rng, counts
        self._members = {voter: voter for voter in voters} if name in voters else None
        self.rate = rng.choice([1, 1 + Timing().clock_drift])
        self.is_disk_stalled = False
        self._journal = b""
        self.release()

    def start(self, now: float, timeout: float, *, has_leases: bool) -> None:
        """Start or restart with *timeout* as `election_min`. An unfinished write is lost."""
        self._promise = timeout / self.rate if has_leases else 0.0
        self._owed = (0, 0.0)
        self._counts["restarts under a longer promise"] += now + self._promise < self.promised[1]
        self.replica = Replica(
            self.name,
            self._journal,
            now * self.rate,
            members=self._members,
            timing=Timing(heartbeat=0.8, election_min=timeout, election_max=1.2 * timeout),
            limits=core.Limits(lease=has_leases),
            uniform=self._rng.uniform,
            observer=self,
            new_identity=lambda: self._rng.randrange(1, 2**63),
        )

    @property
    def server(self) -> core.Server:
        return self.replica.server

    @property
    def deadline(self) -> float:
        return self.replica.deadline / self.rate

    def expiry(self, timer: core.Timer) -> float:
        return self.replica._driver._timers.deadline(timer) / self.rate

    def check_timers(self, now: float) -> None:
        """Check that the member would keep its promise if it heard from no leader again."""
        timers = core.Timer.STICKINESS, core.Timer.ELECTION
        self._check_promise(min(map(self.expiry, timers)) if self.server.is_sticky else now)

    def _check_promise(self, votes_at: float) -> None:
        if self.server.configuration.electors == (self.name,):
            self.release()  # an only voter does not wait
        early = self.promised[1] - votes_at
        require(early < MOMENT, "PromiseKept", "{} can vote {:.3f} s early", self.name, early)

    def write(self, now: float) -> None:
        while not self.is_disk_stalled and (write := self.replica.next_write()):
            self._journal = write.data if write.replaces else self._journal + write.data
            self.replica.written(write, now * self.rate)

    def sent(self, body: object) -> None:
        """Note a packet that has left. A response to a leader makes the promise binding."""
        if isinstance(body, core.AppendEntriesResponse) and body.term == self._owed[0]:
            self.promised = max(self.promised, self._owed)

    def release(self) -> None:
        """Free the member to vote. From now on, no lease may rely on its earlier responses."""
        self.promised: tuple[int, float] = (0, 0.0)
        """The term of the leader that has the member's promise, and when that promise ends."""
        self._owed = self.promised

    # The driver's observer.

    def recovered(self, *_: object) -> None:
        pass

    def stepped(
        self, old: core.Server, event: core.Event, new: core.Server, _: object, clock: float
    ) -> None:
        now = clock / self.rate
        message = event.message if isinstance(event, core.Received) else None
        if isinstance(message, core.AppendEntriesRequest) and message.term == new.current_term:
            self._owed = message.term, now + self._promise
        if new.vote == old.vote or new.vote.voted_for is None:
            return
        if _is_transfer(message):
            self._counts["votes in a transfer"] += 1
        elif self.promised[0]:
            self._counts["votes after a promise"] += 1
            self._check_promise(now)
        self.release()


def _is_transfer(message: core.Message | None) -> bool:
    if isinstance(message, core.RequestVoteRequest):
        return message.leadership_transfer
    return isinstance(message, core.TimeoutNow)
