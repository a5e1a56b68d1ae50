// What servers send and save. Servers, terms and log indexes count from 1.
//
// All values are plain objects. This file lists their fields, each with the default that it gets
// if it is left out. [Entry] is an array of entries, which is empty by default.
//
// You may add types of messages, and fields such as `sessions: {}`. A field can hold whatever JSON
// can, so not a Map or a Set. The host copies a value when you pass it.

/** An entry of the log. Its command is a string, or null if a leader added it as a no-op. */
export const Entry = { index: 0, term: 0, command: null };

/** The state machine's data after it has applied the log up to and including one entry. */
export const Snapshot = { lastIncludedIndex: 0, lastIncludedTerm: 0, data: "" };

/** The state that survives a crash. The log has the entries that follow the snapshot. */
export const Saved = { currentTerm: 0, votedFor: null, log: [Entry], snapshot: Snapshot };

/** A message also has its type, as in { type: "RequestVoteResponse", term: 2, voteGranted: true }. */
export const messages = {
  // A candidate asks for a vote. Its log ends with the given entry, or at 0 and 0 if empty.
  RequestVote: { term: 0, candidateId: 0, lastLogIndex: 0, lastLogTerm: 0 },

  // The voter's current term, and its decision.
  RequestVoteResponse: { term: 0, voteGranted: false },

  // A leader sends the entries that follow the given one. A heartbeat may have none.
  AppendEntries: {
    term: 0,
    leaderId: 0,
    prevLogIndex: 0,
    prevLogTerm: 0,
    entries: [Entry],
    leaderCommit: 0,
  },

  // This is also the response to InstallSnapshot. A success says that the follower's log matches
  // the leader's up to matchIndex. After a failure, that field can carry a hint.
  AppendEntriesResponse: { term: 0, success: false, matchIndex: 0 },

  // A leader sends its whole snapshot to a follower that needs a discarded entry.
  InstallSnapshot: { term: 0, leaderId: 0, snapshot: Snapshot },
};
