// What servers send and save. Servers, terms and log indexes count from 1.
//
// You may add fields to any of these types, such as `Sessions map[string]int`. The name must begin
// with a capital letter, and needs no tag. In a value that comes from the labs, your fields are zero
// or nil. The host copies a value when you pass it, but an assignment shares its maps and slices.

package main

// To add a type of message, declare a struct with a Term, and list it here.
var messageTypes = []any{
	RequestVote{},
	RequestVoteResponse{},
	AppendEntries{},
	AppendEntriesResponse{},
	InstallSnapshot{},
}

// RequestVote asks for a vote. The candidate's log ends with the given entry, or at 0 and 0 if empty.
type RequestVote struct {
	Term         int `json:"term"`
	CandidateID  int `json:"candidate_id"`
	LastLogIndex int `json:"last_log_index"`
	LastLogTerm  int `json:"last_log_term"`
}

// RequestVoteResponse has the voter's current term, and its decision.
type RequestVoteResponse struct {
	Term        int  `json:"term"`
	VoteGranted bool `json:"vote_granted"`
}

// AppendEntries has the leader's entries that follow the given one. A heartbeat may have none.
type AppendEntries struct {
	Term         int     `json:"term"`
	LeaderID     int     `json:"leader_id"`
	PrevLogIndex int     `json:"prev_log_index"`
	PrevLogTerm  int     `json:"prev_log_term"`
	Entries      []Entry `json:"entries"`
	LeaderCommit int     `json:"leader_commit"`
}

// AppendEntriesResponse is also the response to InstallSnapshot. A success says that the follower's
// log matches the leader's up to MatchIndex. After a failure, that field can carry a hint.
type AppendEntriesResponse struct {
	Term       int  `json:"term"`
	Success    bool `json:"success"`
	MatchIndex int  `json:"match_index"`
}

// InstallSnapshot has the leader's whole snapshot, for a follower that needs a discarded entry.
type InstallSnapshot struct {
	Term     int      `json:"term"`
	LeaderID int      `json:"leader_id"`
	Snapshot Snapshot `json:"snapshot"`
}

// Entry is an entry of the log. Its Command is empty if a leader added it as a no-op.
type Entry struct {
	Index   int    `json:"index"`
	Term    int    `json:"term"`
	Command string `json:"command"`
}

// Snapshot is the state machine's data after it has applied the log up to and including one entry.
type Snapshot struct {
	LastIncludedIndex int    `json:"last_included_index"`
	LastIncludedTerm  int    `json:"last_included_term"`
	Data              string `json:"data"`
}

// Saved is the state that survives a crash. Log has the entries that follow Snapshot.
type Saved struct {
	CurrentTerm int      `json:"current_term"`
	VotedFor    int      `json:"voted_for"`
	Log         []Entry  `json:"log"`
	Snapshot    Snapshot `json:"snapshot"`
}
