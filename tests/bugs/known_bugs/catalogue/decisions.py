"""Bugs in the rules that need a decision which the policies never make in a small world."""

from tests.bugs.known_bugs.bug import bug, core
from tests.bugs.known_bugs.checks import World

BUGS = (
    bug("an-empty-probe-counts-as-stored", World("any-budget", "MatchTruth"),
        core("replication", "        request = _request(server, role, progress, entries)\n",
             "        request = _request(server, role, progress, entries)\n"
             "        if not entries and progress.next_index <= server.log.last_index:\n"
             "            progress = replace(progress, match_index=progress.next_index)\n")),
    bug("a-byte-budget-cuts-off-the-first-entries", World("any-budget", "AppendFromLog"),
        core("batches", "return entries[:count]", "return entries[count:]")),
    bug("a-snapshot-gets-the-term-of-the-kept-entries", World("any-retention", "SnapshotPrefix"),
        core("snapshot", "Snapshot(index, term, configuration)",
             "Snapshot(index, base_term, configuration)")),
    bug("keeping-entries-discards-more", World("any-retention", "Assertion"),
        core("snapshot", "min(base_index, keep_from - 1)", "keep_from - 1")),
    bug("discarded-entries-are-kept", World("any-retention", "Assertion"),
        core("snapshot", "keep_from - 1), server.log.base.index)", "keep_from - 1), -1)")),
    bug("giving-way-commits-the-log", World("any-step-down", "CommitDurable"),
        core("rules", "step_down(server) if",
             "step_down(replace(server, commit_index=server.log.last_index)) if")),
    bug("sitting-out-forgets-the-vote", World("any-step-down", "VoteOnce", by_steps=True),
        core("rules", "sit_out(server) if",
             "sit_out(replace(server, vote=replace(server.vote, voted_for=None))) if")),
)  # fmt: skip
