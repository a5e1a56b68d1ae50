"""Bugs in the driver that show only when an operator changes a setting or makes a mistake."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Crossing, Hosts, Progress

BUGS = (
    bug("a-replica-admits-any-passport", Hosts("was admitted", 15),
        patch("driver.replica.peers",
              ":= self.gate.objection(", ":= None and self.gate.objection(")),
    bug("a-stranger-halts-a-healthy-replica", Hosts("halted", 5),
        patch("driver.gate", "if mismatch is Mismatch.SELF_REPLACED:", "if mismatch:")),
    bug("imports-are-compared-by-their-checksums", Hosts("was admitted", 23),
        patch("driver.replica.origins", "(self.imported, other.imported)", "(0, 0)")),
    bug("a-replica-ignores-the-promises-of-its-peers", Hosts("use_lease", 15),
        patch("driver.gate", "self._driver.peer_promised(", "(")),
    bug("a-restart-ends-the-promise-of-a-replica", Hosts("PromiseKept", 27),
        patch("driver.driver", "now + disk.promise", "now + 0 * disk.promise")),
    bug("a-restoring-replica-counts-as-ready", Progress("hosts", "during a slow restore", 2),
        patch("driver.replica.replica", "is_ready=not self._snapshots.restoring", "is_ready=True")),
    bug("an-older-member-halts-an-intact-quorum", Hosts("IntactQuorum", 3),
        Crossing("IntactQuorum", 4615),
        patch("driver.gate", "if is_leaderless and not server.configuration.is_quorum(our_side):",
              "if is_leaderless:"),
        patch("driver.gate", "and is_superseded(", "and False and is_superseded(")),
    bug("a-member-is-marked-for-an-uncommitted-entry", Hosts("IntactQuorum", 22),
        patch("driver.gate", "min(progress.match_index, server.commit_index)",
              "progress.match_index")),
    bug("a-leader-ignores-signs-of-life", Progress("hosts", "a second snapshot", 0),
        patch("driver.replica.snapshots.snapshots", "if self._is_storing(ack):", "if False:")),
)  # fmt: skip
