// The skeleton's messages, with what the solution adds.

package main

var messageTypes = []any{
	RequestVote{},
	RequestVoteResponse{},
	AppendEntries{},
	AppendEntriesResponse{},
	InstallSnapshot{},
}

type RequestVote struct {
	Term         int `json:"term"`
	CandidateID  int `json:"candidate_id"`
	LastLogIndex int `json:"last_log_index"`
	LastLogTerm  int `json:"last_log_term"`
}

type RequestVoteResponse struct {
	Term        int  `json:"term"`
	VoteGranted bool `json:"vote_granted"`
}

type AppendEntries struct {
	Term         int     `json:"term"`
	LeaderID     int     `json:"leader_id"`
	PrevLogIndex int     `json:"prev_log_index"`
	PrevLogTerm  int     `json:"prev_log_term"`
	Entries      []Entry `json:"entries"`
	LeaderCommit int     `json:"leader_commit"`
	Round        int
}

type AppendEntriesResponse struct {
	Term       int  `json:"term"`
	Success    bool `json:"success"`
	MatchIndex int  `json:"match_index"`
	Round      int
}

type InstallSnapshot struct {
	Term     int      `json:"term"`
	LeaderID int      `json:"leader_id"`
	Snapshot Snapshot `json:"snapshot"`
}

type Entry struct {
	Index   int    `json:"index"`
	Term    int    `json:"term"`
	Command string `json:"command"`
}

type Snapshot struct {
	LastIncludedIndex int    `json:"last_included_index"`
	LastIncludedTerm  int    `json:"last_included_term"`
	Data              string `json:"data"`
	Sessions          map[string]int
}

type Saved struct {
	CurrentTerm int      `json:"current_term"`
	VotedFor    int      `json:"voted_for"`
	Log         []Entry  `json:"log"`
	Snapshot    Snapshot `json:"snapshot"`
}
