"""Bugs that make a lease unsafe when the members' timeouts differ, or change in a restart. O5"""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Leases

BUGS = (
    bug("a-longer-promise-covers-earlier-responses", Leases("Lease"),
        patch("driver.promises", "= now + self._needed", "= now")),
    bug("a-promise-counts-without-a-response", Leases("Lease", 25),
        patch("driver.promises", "progress.read_round >= role.lease.round", "True")),
    bug("one-promise-is-enough-for-a-lease", Leases("Lease"),
        patch("driver.promises", "server.configuration.is_quorum({server.id, *promised})",
              "promised")),
    bug("a-promise-need-not-allow-for-drift", Leases("Lease", 14),
        patch("driver.promises", "self._needed = timing.election_min",
              "self._needed = timing.election_min * (1 - timing.clock_drift)")),
    bug("a-member-promises-its-longest-timeout", Leases("Lease", 9),
        patch("driver.promises", "return timing.election_min if", "return timing.election_max if")),
    bug("a-restart-ends-a-promise", Leases("PromiseKept"),
        patch("driver.driver", "= now + disk.promise", "= now")),
    bug("an-earlier-promise-delays-only-campaigns", Leases("PromiseKept"),
        patch("driver.driver", "promised_until and timer in _WAITS_FOR_LEADER",
              "promised_until and timer is Timer.ELECTION")),
    bug("an-earlier-promise-delays-only-votes", Leases("PromiseKept"),
        patch("driver.driver", "promised_until and timer in _WAITS_FOR_LEADER",
              "promised_until and timer is Timer.STICKINESS")),
    bug("a-heartbeat-ends-an-earlier-promise", Leases("PromiseKept"),
        patch("driver.driver", "if self._now < self.promised_until and",
              "if not server.leader and self._now < self.promised_until and")),
    bug("a-closed-connection-ends-a-promise", Leases("PromiseKept"),
        patch("driver.driver", "if not may_hold_lease:", "if True:")),
    bug("the-journal-drops-a-running-promise", Leases("PromiseKept"),
        patch("driver.replica.journal_writer", " and now >= self._driver.promised_until", "")),
)  # fmt: skip
