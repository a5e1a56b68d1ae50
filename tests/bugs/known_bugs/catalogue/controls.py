"""Controls: harmless changes to the core. A check that fails on one is too strict."""

from tests.bugs.known_bugs.bug import bug, core
from tests.bugs.known_bugs.checks import Harmless, RuleTest

BUGS = (
    bug("K01", "a candidate forgets its own vote once the term has a leader",
        Harmless("a majority elected that leader without this vote (CCF #5891; akka-raft #56);"
                 " the monitor refuses it, because the proof does not cover it", judge="history"),
        core("roles",
             "    server, effects = become_follower(server, leader=leader, sticky=True)\n",
             "    stood = server.vote.voted_for == server.id\n"
             "    server, effects = become_follower(server, leader=leader, sticky=True)\n"
             "    if stood:\n"
             "        server = replace(server, vote=Vote(server.current_term))\n")),
    bug("K05", "a rejected vote does not wait for its term to be durable (W8)",
        Harmless("a rejection promises nothing, but the invariants of single steps demand more"
                 " than safety does", judge="history"),
        RuleTest("W8", "durability", "w8"),
        core("durability", "if disk.vote != server.vote:",
             "if disk.vote != server.vote and getattr(message, 'vote_granted', True):")),
    bug("K07c", "no request waits for more entries", Harmless("smaller batches are only slower"),
        RuleTest("§10.2.2", "beyond_the_figure", "10_2_2_a_batch"),
        core("policies.batching", " and not _is_full(server, progress, mode):", " and False:")),
    bug("K09", "a leader backtracks one entry at a time",
        Harmless("it reaches the same index more slowly"),
        core("progress",
             "next_index = max(min(candidate + 1, prev_index), progress.match_index + 1)",
             "next_index = max(prev_index, progress.match_index + 1)")),
    bug("O1", "a snapshot keeps no trailing entries",
        Harmless("a slightly lagging follower gets the snapshot instead"),
        RuleTest("§5.1", "figure_5_3", "5_1_compaction_keeps"),
        core("snapshot", "max(index - server.limits.trailing_entries, server.log.base.index)",
             "index")),
    bug("O2", "a transfer without a target picks the first eligible voter",
        Harmless("any target still has to win an election"),
        RuleTest("§3.10", "transfer", "3_10_by_default_leadership"),
        core("transfer",
             "return max(eligible, key=lambda voter: table[voter].match_index, default=None)",
             "return min(eligible, default=None)")),
    bug("O3", "the commit index is sent only with heartbeats",
        Harmless("followers only learn it later"),
        RuleTest("§3.5", "beyond_the_figure", "3_5_an_up_to_date"),
        core("replication",
             "if not sends and (broadcast or must_announce(progress, server.commit_index)):",
             "if not sends and broadcast:")),
)  # fmt: skip
