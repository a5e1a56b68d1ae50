// A solution to stages 1 to 6. It confirms reads with a round number in its heartbeats.
// It ranges over maps on purpose, because their random order must not change a run.
package main

import "sort"

const batchMax = 4

type Role int

const (
	Follower Role = iota
	Candidate
	Leader
)

// A pendingRead waits for a majority to respond to its round, and for an index to be applied.
type pendingRead struct{ round, index int }

type Server struct {
	host     *Host
	role     Role
	majority int

	currentTerm int
	votedFor    int
	log         []Entry
	snapshot    Snapshot

	commitIndex int
	sessions    map[string]int

	votes      map[int]bool
	nextIndex  map[int]int
	matchIndex map[int]int
	round      int
	confirmed  map[int]int // the last round to which each peer has responded
	reads      map[int]pendingRead
}

func NewServer(host *Host, saved Saved) *Server {
	s := &Server{host: host, majority: (len(host.Peers)+1)/2 + 1}
	s.currentTerm, s.votedFor = saved.CurrentTerm, saved.VotedFor
	s.log, s.snapshot = saved.Log, saved.Snapshot
	s.commitIndex, s.sessions = s.snapshot.LastIncludedIndex, clone(saved.Snapshot.Sessions)
	host.Restore(saved.Snapshot)
	s.resetElectionTimer()
	return s
}

func (s *Server) OnTimeout(timer string) {
	if timer == "election" && s.role != Leader {
		s.startElection()
	} else if timer == "heartbeat" && s.role == Leader {
		s.sendToAll()
	}
}

func (s *Server) OnMessage(sender int, message any) {
	if term := TermOf(message); term > s.currentTerm {
		if s.role == Leader {
			s.resetElectionTimer()
		}
		s.role, s.currentTerm, s.votedFor = Follower, term, 0
		s.persist()
	}
	switch m := message.(type) {
	case RequestVote:
		s.handleRequestVote(sender, m)
	case RequestVoteResponse:
		s.handleVote(sender, m)
	case AppendEntries:
		s.handleAppendEntries(sender, m)
	case AppendEntriesResponse:
		s.handleAppendResponse(sender, m)
	case InstallSnapshot:
		s.handleInstallSnapshot(sender, m)
	}
}

func (s *Server) OnCommand(command string) bool {
	if s.role != Leader {
		return false
	}
	s.appendOwn(command)
	s.sendToAll()
	return true
}

func (s *Server) OnSnapshot(snapshot Snapshot) {
	snapshot.Sessions = clone(s.sessions)
	s.log, s.snapshot = s.entriesAfter(snapshot.LastIncludedIndex), snapshot
	s.persist()
}

func (s *Server) OnRead(read int) bool {
	if s.role != Leader {
		return false
	}
	if s.lastTerm() != s.currentTerm {
		s.appendOwn("")
	}
	s.round++
	s.reads[read] = pendingRead{s.round, s.lastIndex()}
	s.sendToAll()
	return true
}

// Elections.

func (s *Server) resetElectionTimer() {
	s.host.SetTimer("election", 150+s.host.Rand.Intn(150))
}

func (s *Server) startElection() {
	s.currentTerm++
	s.role, s.votedFor, s.votes = Candidate, s.host.ID, map[int]bool{s.host.ID: true}
	s.persist()
	s.resetElectionTimer()
	for _, peer := range s.host.Peers {
		s.host.Send(peer, RequestVote{s.currentTerm, s.host.ID, s.lastIndex(), s.lastTerm()})
	}
}

func (s *Server) handleRequestVote(sender int, m RequestVote) {
	isFree := s.votedFor == 0 || s.votedFor == sender
	isUpToDate := m.LastLogTerm > s.lastTerm() || m.LastLogTerm == s.lastTerm() && m.LastLogIndex >= s.lastIndex()
	granted := m.Term == s.currentTerm && isFree && isUpToDate
	if granted {
		s.votedFor = sender
		s.persist() // the vote
		s.resetElectionTimer()
	}
	s.host.Send(sender, RequestVoteResponse{s.currentTerm, granted})
}

func (s *Server) handleVote(sender int, m RequestVoteResponse) {
	if s.role != Candidate || m.Term != s.currentTerm || !m.VoteGranted {
		return
	}
	if s.votes[sender] = true; len(s.votes) < s.majority {
		return
	}
	s.role, s.reads = Leader, map[int]pendingRead{}
	s.nextIndex, s.matchIndex, s.confirmed = map[int]int{}, map[int]int{}, map[int]int{}
	for _, peer := range s.host.Peers {
		s.nextIndex[peer] = s.lastIndex() + 1
	}
	s.sendToAll()
}

// The leader.

func (s *Server) appendOwn(command string) {
	s.log = append(s.log, Entry{s.lastIndex() + 1, s.currentTerm, command})
	s.persist()
}

func (s *Server) sendToAll() {
	for peer := range s.nextIndex {
		s.sendTo(peer)
	}
	s.host.SetTimer("heartbeat", 50)
}

func (s *Server) sendTo(peer int) {
	previous := s.nextIndex[peer] - 1
	if previous < s.snapshot.LastIncludedIndex {
		s.host.Send(peer, InstallSnapshot{s.currentTerm, s.host.ID, s.snapshot})
		return
	}
	entries := s.entriesAfter(previous)
	entries = entries[:min(len(entries), batchMax)]
	s.host.Send(peer, AppendEntries{s.currentTerm, s.host.ID, previous, s.termAt(previous), entries, s.commitIndex, s.round})
}

func (s *Server) handleAppendResponse(peer int, m AppendEntriesResponse) {
	if s.role != Leader || m.Term != s.currentTerm {
		return
	}
	before := s.nextIndex[peer]
	if m.Success {
		s.matchIndex[peer] = max(s.matchIndex[peer], m.MatchIndex)
		s.nextIndex[peer] = max(before, s.matchIndex[peer]+1)
		if index := s.ofMajority(s.matchIndex); index > s.commitIndex && s.termAt(index) == s.currentTerm {
			s.commit(index)
		}
	} else {
		s.nextIndex[peer] = max(min(before, m.MatchIndex+1), s.matchIndex[peer]+1)
	}
	if s.nextIndex[peer] != before && s.nextIndex[peer] <= s.lastIndex() {
		s.sendTo(peer)
	}
	s.confirmed[peer] = max(s.confirmed[peer], m.Round)
	for number, read := range s.reads {
		if s.ofMajority(s.confirmed) >= read.round && s.commitIndex >= read.index {
			s.host.ServeRead(number)
			delete(s.reads, number)
		}
	}
}

// ofMajority returns the highest value that a majority has reached. No peer is ahead of us.
func (s *Server) ofMajority(reached map[int]int) int {
	var values []int
	for _, peer := range s.host.Peers {
		values = append(values, reached[peer])
	}
	sort.Ints(values)
	return values[len(values)+1-s.majority]
}

// The follower.

func (s *Server) acceptsLeader(leader, term int) bool {
	if term < s.currentTerm {
		s.respond(leader, false, s.lastIndex(), 0) // A round of an old term must confirm nothing.
		return false
	}
	s.role = Follower
	s.resetElectionTimer()
	return true
}

func (s *Server) handleAppendEntries(leader int, m AppendEntries) {
	if !s.acceptsLeader(leader, m.Term) {
		return
	}
	if !s.has(m.PrevLogIndex, m.PrevLogTerm) {
		s.respond(leader, false, min(m.PrevLogIndex-1, s.lastIndex()), m.Round)
		return
	}
	for i, entry := range m.Entries {
		if !s.has(entry.Index, entry.Term) {
			s.log = append(s.log[:entry.Index-s.snapshot.LastIncludedIndex-1], m.Entries[i:]...)
			s.persist() // the leader's entries
			break
		}
	}
	matched := m.PrevLogIndex + len(m.Entries)
	s.commit(min(m.LeaderCommit, matched))
	s.respond(leader, true, matched, m.Round)
}

func (s *Server) handleInstallSnapshot(leader int, m InstallSnapshot) {
	if !s.acceptsLeader(leader, m.Term) {
		return
	}
	index := m.Snapshot.LastIncludedIndex
	if s.commitIndex < index {
		var kept []Entry
		if s.has(index, m.Snapshot.LastIncludedTerm) {
			kept = s.entriesAfter(index)
		}
		s.log, s.snapshot = kept, m.Snapshot
		s.persist()
		s.host.Restore(m.Snapshot)
		s.commitIndex, s.sessions = index, clone(m.Snapshot.Sessions)
	}
	s.respond(leader, true, index, 0)
}

func (s *Server) respond(leader int, success bool, index, round int) {
	s.host.Send(leader, AppendEntriesResponse{s.currentTerm, success, index, round})
}

// The log.

func (s *Server) commit(index int) {
	for ; s.commitIndex < index; s.commitIndex++ {
		entry := s.entriesAfter(s.commitIndex)[0]
		client, number, isStamped := StampOf(entry.Command)
		if !isStamped {
			s.host.Apply(entry)
		} else if number > s.sessions[client] {
			s.sessions[client] = number
			s.host.Apply(entry)
		}
		if isStamped && s.role == Leader {
			s.host.Reply(entry.Command)
		}
	}
}

func (s *Server) lastIndex() int { return s.snapshot.LastIncludedIndex + len(s.log) }

func (s *Server) lastTerm() int { return s.termAt(s.lastIndex()) }

func (s *Server) entriesAfter(index int) []Entry { return s.log[index-s.snapshot.LastIncludedIndex:] }

func (s *Server) termAt(index int) int {
	if index == s.snapshot.LastIncludedIndex {
		return s.snapshot.LastIncludedTerm
	}
	return s.entriesAfter(index - 1)[0].Term
}

func (s *Server) has(index, term int) bool {
	return index < s.snapshot.LastIncludedIndex || index <= s.lastIndex() && s.termAt(index) == term
}

func (s *Server) persist() {
	s.host.Save(Saved{s.currentTerm, s.votedFor, s.log, s.snapshot})
}

func clone(sessions map[string]int) map[string]int {
	copied := map[string]int{}
	for client, number := range sessions {
		copied[client] = number
	}
	return copied
}

func min(a, b int) int {
	if a < b {
		return a
	}
	return b
}

func max(a, b int) int {
	if a > b {
		return a
	}
	return b
}
