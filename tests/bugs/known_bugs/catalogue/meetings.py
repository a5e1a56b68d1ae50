"""Bugs that show only where two mechanisms meet, such as a planned change and a fault."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Meeting

SUCCESSION, TENURE = "runtime.requests.succession", "service.tenure"
CUT_OFF = "a leader is cut off in its block"

# fmt: off
BUGS = [
    bug("failed-successor-counts-for-the-quorum", Meeting("quorum-kept", "a successor hangs"),
        patch(SUCCESSION, "peer in silent or ", ""),
        patch(SUCCESSION, "or change.force:", "or change.force or self._failed_at:")),
    bug("leader-tries-only-one-successor", Meeting("has-successor", "one successor of four hangs"),
        patch(SUCCESSION, "or change.force:", "or change.force or self._failed_at:")),
    bug("former-leader-is-removed-at-once",
        Meeting("no-error", "a distant follower forwards to a leader that is removed"),
        patch("runtime.main_loop", "if self._succession.is_too_early(change):", "if False:")),
    bug("block-outlasts-its-connections", Meeting("blocks-apart", "a leader's connections close"),
        patch(TENURE, "if node.links_lost == self._links_lost:", "if True:")),
    bug("block-outlasts-its-vote", Meeting("blocks-apart", "a leader leaves one voter behind"),
        patch(TENURE, "if not server.configuration.has_vote(server.id):", "if False:")),
    bug("command-ignores-its-fence", Meeting("fence-holds", "a leader's connections close"),
        patch("raftstore.leadership", ", fence=tenure.check", "")),
    bug("block-is-never-extended", Meeting("leader-works", "a leader's connections close"),
        patch(TENURE, "max(self._expires, expires)", "self._expires")),
    bug("ended-block-keeps-listening", Meeting("no-backlog", "a leader's connections close"),
        patch(TENURE, "node.on_change.discard(self._update)", "pass")),
    bug("expiry-awaits-each-entry", Meeting("lease-not-late", "many keys expire on long links"),
        patch("raftstore.lifecycle.lease_expiry", "granted + _SPARE_ENTRIES * ", "")),
    bug("closing-hides-an-unknown-outcome", Meeting("failed-never", "the asking node closes"),
        patch("service.retries", "unknown is not None and last.definite", "False")),
    bug("closing-leaves-calls-waiting", Meeting("closes-cleanly", "the asking node closes"),
        patch("raftstore.closing", "            wait.cancel()\n", "            pass\n")),
    bug("client-shuns-the-only-node", Meeting("service-resumes", "the only node hangs"),
        patch("client.retries", "self._state.note_unreachable(endpoint)", "pass")),
    bug("retry-outlasts-its-timeout", Meeting("timeout-kept", "a follower is cut off"),
        patch("service.retries", "move_on_after(deadline - anyio.current_time())",
              "move_on_after(None)")),
    bug("query-is-not-confirmed", Meeting("right-result", CUT_OFF),
        patch("service.methods", "consistency=consistency, forward=forward",
              'consistency="stale", forward=forward')),
    bug("block-outlasts-a-silence", Meeting("blocks-apart", CUT_OFF),
        patch(TENURE, "settings.election_min, settings", "settings.election_max, settings")),
    bug("node-gives-up-at-once", Meeting("timeout-kept", CUT_OFF),
        patch("service.retries", "    errors.NoLeader,\n    errors.Overloaded,",
              "    errors.Overloaded,")),
    bug("client-keeps-trying-a-frozen-node",
        Meeting("fails-over", "a follower hangs while clients read"),
        patch("client.retries", "self._state.mark_silent(endpoint)", "pass")),
    bug("node-is-ready-too-early", Meeting("claims-true", "a member restarts far behind"),
        patch("runtime.step_log", "return request.leader_commit", "return server.commit_index")),
    bug("diverged-member-makes-backups", Meeting("claims-true", "members are wiped and damaged"),
        patch("service.service", "if self._node.findings.suspects(self.node_id):", "if False:")),
    bug("holder-counts-from-the-response", Meeting("claims-true", "the near follower restarts"),
        patch("client.locking.locks", "return expiry if", "return Deadline(claim.ttl) if")),
]
