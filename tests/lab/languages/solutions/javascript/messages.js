// The skeleton's messages, with what the solution adds.

export const Entry = { index: 0, term: 0, command: null };
export const Snapshot = { lastIncludedIndex: 0, lastIncludedTerm: 0, data: "", sessions: {} };
export const Saved = { currentTerm: 0, votedFor: null, log: [Entry], snapshot: Snapshot };
export const messages = {
  RequestVote: { term: 0, candidateId: 0, lastLogIndex: 0, lastLogTerm: 0 },
  RequestVoteResponse: { term: 0, voteGranted: false },
  AppendEntries: {
    term: 0,
    leaderId: 0,
    prevLogIndex: 0,
    prevLogTerm: 0,
    entries: [Entry],
    leaderCommit: 0,
  },
  AppendEntriesResponse: { term: 0, success: false, matchIndex: 0 },
  InstallSnapshot: { term: 0, leaderId: 0, snapshot: Snapshot },
  PreVote: { term: 0, lastLogIndex: 0, lastLogTerm: 0 },
  PreVoteResponse: { term: 0, voteGranted: false },
  Confirm: { term: 0, read: 0 },
  ConfirmResponse: { term: 0, read: 0 },
};
