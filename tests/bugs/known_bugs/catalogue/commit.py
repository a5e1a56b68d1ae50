"""Bugs in the commit rule."""

from tests.bugs.known_bugs.bug import SeenIn, bug, core, playground
from tests.bugs.known_bugs.checks import (
    Damage,
    History,
    RuleTest,
    Schedules,
    Script,
    Searched,
    Spec,
    World,
)

BUGS = (
    bug("C01", "an entry from an earlier term is committed by counting replicas",
        SeenIn("paper, Figure 8; LogCabin #44"), RuleTest("L.4", "figure_3_1", "l_4"),
        Schedules("plain", "CommitOwnTerm"), World("figure-8", "ElectableComplete"), Spec("L.4"),
        *playground("C01")),
    bug("C02", "a follower commits entries that the request did not cover",
        SeenIn("etcd b927fa8; ra #508"), RuleTest("AE.5", "figure_3_1", "ae_5"), Spec("AE.5"),
        Damage("StateMachineSafety"), Searched("core", "CommitOnlyShown", 2),
        *playground("C02")),
    bug("C03", "the commit index moves backwards", SeenIn("PySyncObj #166; dragonboat f6b92a2"),
        RuleTest("AE.5", "append_model",
                 "append_entries_matches_the_model_for_all_logs_of_up_to_three"),
        core("follower",
             "commit_index = max(server.commit_index, min(request.leader_commit, last_matched))",
             "commit_index = min(request.leader_commit, last_matched)")),
    bug("C04", "a follower trusts a heartbeat's commit index for its whole log",
        SeenIn("etcd, commit index of heartbeats"),
        core("follower", "min(request.leader_commit, last_matched)",
             "min(request.leader_commit, last_matched if request.entries else log.last_index)")),
    bug("C06", "the commit index is taken from unsorted match indexes", SeenIn("openraft #1802"),
        History(seed=178),
        core("quorum", "sorted((reached(voter) for voter in voters), reverse=True)",
             "[reached(voter) for voter in voters]")),
    bug("C07", "a leader counts itself before its write is durable",
        SeenIn("openraft a9f696a; etcd #14370"), RuleTest("W5", "durability", "w5"),
        Script("W5", "election_a_single_voter_leads_in_one_write"), Spec("W5"),
        *playground("C07")),
    bug("C08", "one majority of the old and new voters combined commits",
        SeenIn("CCF #3948; async-raft #62"), Schedules("members", "CommitByQuorum"),
        World("membership", "CommitDurable"), Spec("§4.3"),
        core("configuration", "return min(mark, reached_by_majority(self.old_voters, reached))",
             "return reached_by_majority(self.electors, reached)")),
    bug("C08b", "one majority of the old and new voters combined elects",
        SeenIn("CCF #3948, #4018"),
        core("configuration",
             "        if not is_majority(self.voters, servers):\n            return False\n",
             "        if self.old_voters:\n"
             "            return is_majority(self.electors, servers)\n"
             "        if not is_majority(self.voters, servers):\n"
             "            return False\n")),
    bug("C08c", "the new voters of a joint configuration commit alone", SeenIn("openraft 6c0ccaf"),
        RuleTest("§4.3", "membership", "4_3_a_joint_configuration_needs_both_majorities_to_commit"),
        Script("§4.3", "membership_all_voters_are_replaced_in_one_change"),
        Schedules("members", "CommitByQuorum"),
        *playground("C08c")),
    bug("C08d", "the new voters of a joint configuration elect alone", SeenIn("openraft 6c0ccaf"),
        RuleTest("§4.3", "membership",
                 "4_3_a_joint_configuration_needs_both_majorities_to_elect"),
        Schedules("members", "VotesElect"),
        core("configuration",
             "return not self.old_voters or is_majority(self.old_voters, servers)",
             "return True")),
    bug("C09", "a leader that is not a voter counts itself", SeenIn("thesis 4.2.2"),
        core("commit", "    if index <= server.commit_index or server.log",
             "    if not server.configuration.has_vote(server.id):\n"
             "        voters = server.configuration.voters\n"
             "        marks = [matched.get(one, 0) for one in (*voters, server.id)]\n"
             "        index = sorted(marks, reverse=True)[len(voters) // 2]\n"
             "    if index <= server.commit_index or server.log")),
    bug("C11", "an entry is applied before it is durable",
        SeenIn("canonical/raft a3bc60b; camunda #30354"), RuleTest("W10", "durability", "w10"),
        core("rules", "upto = min(server.commit_index, server.disk.last_index)",
             "upto = server.commit_index")),
    bug("C12", "an entry from an earlier term blocks the commit index", SeenIn("RaftOS #30"),
        core("commit", "    if index <= server.commit_index or server.log",
             "    if server.log.term_at(server.commit_index + 1) != server.current_term:\n"
             "        return server\n"
             "    if index <= server.commit_index or server.log")),
)  # fmt: skip
