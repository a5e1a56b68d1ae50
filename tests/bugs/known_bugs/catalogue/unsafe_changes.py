"""Changes of a rule that look harmless, but that do damage in some rare order of events.

All but the first two were written by a model that had not read the searches, to measure the short
reigns. So were the scripts in `../damage`. Eight of its twenty changes were in the catalogue
already, and are listed under their topics.
"""

from tests.bugs.known_bugs.bug import bug, core
from tests.bugs.known_bugs.checks import Damage, Reigns, Schedules

BUGS = (
    bug("one-server-at-a-time",
        "one voter is added or removed without a joint configuration, and without waiting for a"
        " commit (dissertation 4.1, as first published)",
        Reigns(seed=5), Schedules("members", "ChangesAreJoint"),
        Damage("LeaderCompleteness", "membership_rival_changes_of_one_server_lose_nothing"),
        core("configuration", "if new.voters == self.voters:",
             "if len({*new.voters} ^ {*self.voters}) <= 1:"),
        core("membership", "    if server.commit_index < role.term_start:", "    if False:")),
    bug("stored-by-every-voter",
        "an entry of an earlier term commits once every voter has it (paper, 5.4.2)",
        Reigns(),
        Damage("LeaderCompleteness", "membership_an_old_entry_on_every_voter_is_not_committed"),
        core("commit",
             "    if index <= server.commit_index or server.log.term_at(index) !="
             " server.current_term:\n",
             "    if server.log.term_at(index) != server.current_term:\n"
             "        index = min(matched.get(one, 0) for one in server.configuration.electors)\n"
             "    if index <= server.commit_index:\n")),
    bug("campaigner-clears-vote",
        "a candidate that hears from the leader of its term clears its vote (CCF PR #8094)",
        Damage("ElectionSafety"),
        core("roles", "    server, effects = become_follower(server, leader=leader, sticky=True)\n",
             "    if not isinstance(role, Follower):\n"
             "        server = replace(server, vote=Vote(server.current_term))\n"
             "    server, effects = become_follower(server, leader=leader, sticky=True)\n")),
    bug("follower-commits-with-leader",
        "a follower that is a quorum together with the leader commits what it accepts",
        Damage("LeaderCompleteness"),
        core("follower", "    server = replace(server, log=log, commit_index=commit_index)\n",
             "    if last_matched > commit_index and log.term_at(last_matched) == request.term:\n"
             "        since = log.configurations_since(commit_index, server.snapshot)\n"
             "        if all(one.is_quorum({server.id, request.source}) for _, one in since):\n"
             "            commit_index = last_matched\n"
             "    server = replace(server, log=log, commit_index=commit_index)\n")),
    bug("learner-votes-for-any-log",
        "a learner votes without comparing logs, and never stands in (after etcd #12359)",
        Damage("LeaderCompleteness"),
        core("election", "if is_waiting and must_stand_in(", "if False and must_stand_in("),
        core("election", "    return last_log_id >= server.log.last_id",
             "    now = server.configuration\n"
             "    if server.id in now.learners and not now.has_vote(server.id):\n"
             "        return True\n"
             "    return last_log_id >= server.log.last_id")),
    bug("lease-after-abandoned-transfer",
        "a leader whose transfer has timed out takes leases again (raft-rs #234)",
        Damage("LeaseExclusion"),
        core("transfer", "replace(role, transfer=None))",
             "replace(role, may_lease=True, transfer=None))")),
    bug("read-index-is-noop",
        "the read index is the leader's no-op, for followers too (openraft #1267)",
        Reigns(), Damage("ReadsAreCurrent"),
        core("reads", "read_index = max(server.commit_index, role.term_start)",
             "read_index = role.term_start")),
    bug("rejection-drops-whole-term",
        "a follower that rejects an append deletes its uncommitted entries of the conflicting term",
        Damage("LeaderCompleteness"),
        core("follower", "        conflict = conflict_hint(server.log, request.prev_log_id)\n",
             "        first, term = prev_index, server.log.term_at(prev_index)\n"
             "        if term is not None and first > server.commit_index:\n"
             "            while first - 1 > server.commit_index and (\n"
             "                    server.log.term_at(first - 1) == term):\n"
             "                first -= 1\n"
             "            server = replace(server, log=server.log.truncated(first))\n"
             "        conflict = conflict_hint(server.log, request.prev_log_id)\n")),
    bug("swap-voter-without-joint",
        "one voter replaces another without a joint configuration",
        Damage("LeaderCompleteness"),
        core("configuration", "        if new.voters == self.voters:\n",
             "        is_swap = len({*new.voters} - {*self.voters}) == 1\n"
             "        if is_swap and len(new.voters) == len(self.voters) >= 3:\n"
             "            return new\n"
             "        if new.voters == self.voters:\n")),
    bug("late-ack-counts-if-prev-matches",
        "a leader counts a response of an earlier term if it has the entry before those in it",
        Damage("LeaderCompleteness"),
        core("rules", "        case AppendEntriesResponse():\n",
             "        case AppendEntriesResponse():\n"
             "            if stale and message.success and"
             " server.log.agrees_with(message.prev_log_id):\n"
             "                message, stale = replace(message, read_round=0), False\n")),
    bug("learner-does-not-record-vote",
        "a learner does not record the vote that it grants",
        Damage("ElectionSafety"),
        core("election",
             "    server = replace(server, vote=Vote(server.current_term, request.source))\n",
             "    if server.id not in server.configuration.learners or may_campaign(server):\n"
             "        server = replace(server, vote=Vote(server.current_term, request.source))\n")),
    bug("leave-joint-once-replicated",
        "a joint configuration is left once a quorum has stored it, even if it is inherited",
        Damage("LeaderCompleteness"),
        core("membership", " and server.commit_index >= index):\n",
             "):\n"
             "        return server\n"
             "    stored = {peer for peer, known in role.progress if known.match_index >= index}\n"
             "    if server.disk.last_index >= index:\n"
             "        stored.add(server.id)\n"
             "    if server.commit_index < index and not joint.is_quorum(stored):\n")),
    bug("transfer-vote-skips-log-check",
        "a voter does not compare logs during a transfer",
        Damage("LeaderCompleteness"),
        core("election", "        and is_up_to_date(server, request.last_log_id)\n    )",
             "        and (request.leadership_transfer or is_up_to_date(server,"
             " request.last_log_id))\n    )")),
    bug("vote-compares-durable-log",
        "a voter compares only the durable part of its log",
        Damage("LeaderCompleteness"),
        core("election", "    return last_log_id >= server.log.last_id",
             "    index = max(server.disk.last_index, server.log.base.index)\n"
             "    return last_log_id >= EntryId(server.log.term_at(index) or 0, index)")),
)  # fmt: skip
