"""Bugs that make a planned change fail a call or log a false warning."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Maintenance

LOOP, NETWORK = "node.runtime.main_loop", "node.runtime.peers.network"
DEPARTURE = "node.runtime.departure"

# fmt: off
BUGS = [
    bug("leader-is-removed-without-a-handover",
        Maintenance("no-error", "remove the leader"),
        patch(LOOP, "self._succession.prepare_for(change)", "pass")),
    bug("stopped-node-is-the-successor",
        Maintenance("change-succeeds", "transfer beside a stopped node"),
        patch(LOOP, "transfer_event(request.ref, request.payload, absent)",
              "transfer_event(request.ref, request.payload)")),
    bug("new-leader-stops-without-a-successor",
        Maintenance("has-successor", "restart a new leader"),
        patch(DEPARTURE, "if now() >= retry_until:", "if True:")),
    bug("former-leader-stops-at-once",
        Maintenance("no-error", "restart the leader"),
        patch(DEPARTURE, "await self.loop.forwarding.say_farewell()", "pass")),
    bug("replacement-warns-of-its-own-id",
        Maintenance("no-warning", "replace the leader"),
        patch(NETWORK, "reply.removed or is_own", "reply.removed")),
    bug("reused-address-is-a-conflict",
        Maintenance("no-warning", "replace the leader"),
        patch("node.runtime.peers.outgoing", "known and not is_excused", "known")),
    bug("joining-node-warns-of-no-leader",
        Maintenance("no-warning"),
        patch("raftstore.lifecycle.joining", "ChangePending, NoLeader, ", "ChangePending, ")),
    bug("watch-skips-an-entry",
        Maintenance("watch-complete", "transfer"),
        patch("raftstore.operations", "watch.position", "watch.position + 1")),
    bug("renewal-only-reads-the-lease",
        Maintenance("lease-not-early", "transfer"),
        patch("node.service.coordination", "(Renew(lease)", "(TimeLeft(lease)")),
    bug("wait-misses-a-single-entry",
        Maintenance("no-hang", "transfer"),
        patch("raftstore.waiting", "self._version() != self._version_read",
              "(not self._version_read or self._node.applied > self._version_read[0] + 1)")),
    bug("wait-begins-with-a-stale-read",
        Maintenance("right-result", "transfer"),
        patch("raftstore.waiting", '"linearizable" if', '"stale" if')),
    bug("read-is-always-stale",
        Maintenance("right-result", "transfer"),
        patch("raftstore.machine_operations", "consistency=consistency", 'consistency="stale"')),
]
