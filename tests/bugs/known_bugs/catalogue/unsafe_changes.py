"""Changes of a rule that look harmless, but that do damage in some rare order of events.

All but the first two were written by a model that had not read the searches, and so were their
scripts in `../damage`. They measure how well the short reigns find changes that are new to them.
"""

from tests.bugs.known_bugs.bug import bug, core
from tests.bugs.known_bugs.checks import Damage, Reigns

_GOLDEN = "huffleraft/core/scripts"


def _written(name, about, damage, *parts):
    return bug(name, about, Damage(damage, f"bugs/known_bugs/damage/{name}.txt"), *parts)


BUGS = (
    bug("one-server-at-a-time",
        "one voter is added or removed without a joint configuration, and without waiting for a"
        " commit (dissertation 4.1, as first published)",
        Reigns(),
        Damage("LeaderCompleteness",
               f"{_GOLDEN}/membership_rival_changes_of_one_server_lose_nothing.txt"),
        core("configuration", "if new.voters == self.voters:",
             "if len({*new.voters} ^ {*self.voters}) <= 1:"),
        core("membership", "    if server.commit_index < role.term_start:", "    if False:")),
    bug("stored-by-every-voter",
        "an entry of an earlier term commits once every voter has it (paper, 5.4.2)",
        Reigns(),
        Damage("LeaderCompleteness",
               f"{_GOLDEN}/membership_an_old_entry_on_every_voter_is_not_committed.txt"),
        core("commit",
             "    if index <= server.commit_index or server.log.term_at(index) !="
             " server.current_term:\n",
             "    if server.log.term_at(index) != server.current_term:\n"
             "        index = min(matched.get(one, 0) for one in server.configuration.electors)\n"
             "    if index <= server.commit_index:\n")),
    _written("campaigner-clears-vote",
        "a candidate that hears from the leader of its term clears its vote (CCF PR #8094)",
        "ElectionSafety", Reigns(),
        core("roles", "    server, effects = become_follower(server, leader=leader, sticky=True)\n",
             "    if not isinstance(role, Follower):\n"
             "        server = replace(server, vote=Vote(server.current_term))\n"
             "    server, effects = become_follower(server, leader=leader, sticky=True)\n")),
    _written("configuration-survives-truncation",
        "a truncated configuration stays in effect until another arrives (camunda #57393)",
        "LeaderCompleteness", Reigns(),
        core("in_force", "truncated = persist.truncate_from is not None and",
             "truncated = False and")),
    _written("follower-commits-with-leader",
        "a follower that is a quorum together with the leader commits what it accepts",
        "LeaderCompleteness", Reigns(),
        core("follower", "    server = replace(server, log=log, commit_index=commit_index)\n",
             "    if last_matched > commit_index and log.term_at(last_matched) == request.term:\n"
             "        since = log.configurations_since(commit_index, server.snapshot)\n"
             "        if all(one.is_quorum({server.id, request.source}) for _, one in since):\n"
             "            commit_index = last_matched\n"
             "    server = replace(server, log=log, commit_index=commit_index)\n")),
    _written("learner-votes-for-any-log",
        "a learner votes without comparing logs, and never stands in (after etcd #12359)",
        "LeaderCompleteness", Reigns(),
        core("election", "if is_waiting and must_stand_in(", "if False and must_stand_in("),
        core("election", "    return last_log_id >= server.log.last_id",
             "    now = server.configuration\n"
             "    if server.id in now.learners and not now.has_vote(server.id):\n"
             "        return True\n"
             "    return last_log_id >= server.log.last_id")),
    _written("lease-after-abandoned-transfer",
        "a leader whose transfer has timed out takes leases again (raft-rs #234)",
        "LeaseExclusion", Reigns(),
        core("transfer", "replace(role, transfer=None))",
             "replace(role, may_lease=True, transfer=None))")),
    _written("read-index-is-noop",
        "the read index is the leader's no-op, for followers too (openraft #1267)",
        "ReadsAreCurrent", Reigns(),
        core("reads", "read_index = max(server.commit_index, role.term_start)",
             "read_index = role.term_start")),
    _written("rejection-drops-whole-term",
        "a follower that rejects an append deletes its uncommitted entries of the conflicting term",
        "LeaderCompleteness", Reigns(),
        core("follower", "        conflict = conflict_hint(server.log, request.prev_log_id)\n",
             "        first, term = prev_index, server.log.term_at(prev_index)\n"
             "        if term is not None and first > server.commit_index:\n"
             "            while first - 1 > server.commit_index and (\n"
             "                    server.log.term_at(first - 1) == term):\n"
             "                first -= 1\n"
             "            server = replace(server, log=server.log.truncated(first))\n"
             "        conflict = conflict_hint(server.log, request.prev_log_id)\n")),
    _written("snapshot-discards-matching-log",
        "installing a snapshot discards the entries that follow it (etcd PR #1763)",
        "LeaderCompleteness", Reigns(),
        core("snapshot", "        log = server.log.compacted(snapshot.id)\n",
             "        log = Log(snapshot.id, ())\n")),
    _written("swap-voter-without-joint",
        "one voter replaces another without a joint configuration",
        "LeaderCompleteness", Reigns(),
        core("configuration", "        if new.voters == self.voters:\n",
             "        is_swap = len({*new.voters} - {*self.voters}) == 1\n"
             "        if is_swap and len(new.voters) == len(self.voters) >= 3:\n"
             "            return new\n"
             "        if new.voters == self.voters:\n")),
    _written("vote-request-before-write",
        "a candidate requests votes while its term is still being written",
        "LeaderCompleteness", Reigns(),
        core("durability", "    disk, wait_for = server.disk, 0\n",
             "    if hasattr(message, 'leadership_transfer'):\n"
             "        return None\n"
             "    disk, wait_for = server.disk, 0\n")),
)  # fmt: skip
