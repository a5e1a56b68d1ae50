"""A mistake in Go is caught in the same stage as in Python, and by the same rule.

Where a pass is expected, the test tries fewer runs than the labs do.
"""

import pytest

from tests.lab.mistakes import MISTAKES

pytestmark = [pytest.mark.full, pytest.mark.timeout(900)]

IN_GO = {
    "same-timeouts": ("150+s.host.Rand.Intn(150)", "200"),
    "counts-a-duplicated-vote": ("s.votes[sender]", "s.votes[100+len(s.votes)]"),
    "counts-a-vote-from-an-old-term": ("Candidate || m.Term != s.currentTerm", "Candidate"),
    "obeys-an-old-leader": ("if term < s.currentTerm", "if false"),
    "votes-for-everyone": ("s.votedFor == 0", "true"),
    "half-is-a-majority": ("(len(host.Peers)+1)/2", "len(host.Peers)/2"),
    "compares-only-the-length": (
        "!s.has(m.PrevLogIndex, m.PrevLogTerm)",
        "m.PrevLogIndex > s.lastIndex()",
    ),
    "always-truncates": (
        "!s.has(entry.Index, entry.Term)",
        "entry.Index > s.snapshot.LastIncludedIndex",
    ),
    "never-backs-up": ("min(before, m.MatchIndex+1)", "before"),
    "same-term-is-up-to-date": (" && m.LastLogIndex >= s.lastIndex()", ""),
    "figure-8": (" && s.termAt(index) == s.currentTerm", ""),
    "vote-is-not-saved": ("s.persist() // the vote", ""),
    "follower-does-not-save-entries": ("s.persist() // the leader's entries", ""),
    "snapshot-is-not-restored-after-a-crash": ("host.Restore(saved.Snapshot)", ""),
    "install-discards-acknowledged-entries": ("kept = s.entriesAfter(index)", ""),
    "sessions-are-not-loaded": ("clone(saved.Snapshot.Sessions)", "clone(nil)"),
    "any-response-confirms-a-read": ("max(s.confirmed[peer], m.Round)", "s.round"),
    "new-leader-reads-too-early": ("{s.round, s.lastIndex()}", "{s.round, s.commitIndex}"),
}


@pytest.mark.parametrize("name", IN_GO)
def test_a_mistake_is_caught_in_its_stage_and_not_before(name, labs, monkeypatch):
    stage, rule, *_ = MISTAKES[name]
    lab = labs("go").solution(*IN_GO[name])
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    for earlier in range(1, stage)[-1:]:
        explanation = lab.check(earlier, range(12))
        assert explanation is None, explanation
    explanation = lab.check(stage)
    assert explanation is not None
    assert "had another result" not in explanation
    assert f"The rule: {rule.statement}" in explanation, explanation
