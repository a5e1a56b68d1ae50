// My Raft. `huffleraft lab run` tests it, and `huffleraft lab book labs` describes the stages.
//
// The names are those of Figure 2 in the Raft paper, and the messages are in messages.go. Only
// Server, NewServer and the On methods are required, so change everything else as you like.
//
// The server handles one event at a time, without goroutines, locks, clocks or I/O. It tells its
// host what to do, which happens in the same order:
//
//	host.Send(peer, message)           may be lost, delayed, reordered or duplicated
//	host.SetTimer(name, milliseconds)  calls OnTimeout(name) once; replaces a timer of that name
//	host.CancelTimer(name)
//	host.Apply(entry)                  stage 3: each committed entry, once and in order
//	host.Save(Saved{...})              stage 4: replaces what is on the disk
//	host.Restore(snapshot)             stage 5: replaces the state machine's state
//	host.Reply(command)                stage 6: tells the client that its command has taken effect
//	host.ServeRead(read)               stage 6: answers a read from the state machine as it is now
//	host.UseVoters(voters, oldVoters)  stage 7: reports whose majority this server now needs
//
// host.ID and host.Peers are the servers' numbers. Take random numbers from host.Rand. To debug, use
// log.Printf, which appears in the diagram of a failure. The standard output belongs to the adapter.
package main

const (
	electionMinMs = 150
	electionMaxMs = 300
	heartbeatMs   = 50
)

// Role is what a server is in its current term.
type Role int

const (
	Follower Role = iota
	Candidate
	Leader
)

// Server is one member of the cluster.
type Server struct {
	host *Host
	role Role

	// Persistent state. From stage 4 on, save it before you promise anything that depends on it.
	currentTerm int
	votedFor    int      // 0 means nobody.
	log         []Entry  // The first entry has the index 1.
	snapshot    Snapshot // It is empty until stage 5.

	// Volatile state.
	commitIndex int
	lastApplied int

	// Volatile state of a leader, for each peer.
	nextIndex  map[int]int
	matchIndex map[int]int
}

// NewServer starts a server. After a crash, it gets what the old one last saved.
func NewServer(host *Host, saved Saved) *Server {
	s := &Server{
		host:        host,
		role:        Follower,
		currentTerm: saved.CurrentTerm,
		votedFor:    saved.VotedFor,
		log:         saved.Log,
		snapshot:    saved.Snapshot,
		nextIndex:   map[int]int{},
		matchIndex:  map[int]int{},
	}
	s.resetElectionTimer()
	return s
}

// Stage 1: the timer that you set has expired. Start an election, or send heartbeats.
func (s *Server) OnTimeout(timer string) {
	panic("not written yet")
}

// OnMessage handles a message from a peer. Stage 1: what if TermOf(message) is higher than ours?
func (s *Server) OnMessage(sender int, message any) {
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

// Stage 2: a leader appends a client's command and returns true. Others return false.
// Stage 6: it may be a retry, which gets a reply but must not be applied again. See StampOf.
func (s *Server) OnCommand(command string) bool {
	panic("not written yet")
}

// Stage 5: the state machine took a snapshot. Save it in place of the entries that it covers.
// Stage 6: keep your sessions in it, in a field that you add to Snapshot.
func (s *Server) OnSnapshot(snapshot Snapshot) {
	panic("not written yet")
}

// Stage 6: a leader returns true, and serves the read once its state is up to date and a majority
// has confirmed that it still leads. Others may return false.
func (s *Server) OnRead(read int) bool {
	return false
}

// Stage 7, which you turn on in lab.toml: a leader takes a step towards these voters if it safely
// can, and returns true. The cluster begins with host.InitialVoters.
func (s *Server) OnChange(voters []int) bool {
	panic("not written yet")
}

// Stage 1: set a timer, after which we stop waiting for a leader.
func (s *Server) resetElectionTimer() {
	panic("not written yet")
}

// Stage 1: grant or refuse a vote. Stage 3: compare the candidate's log with ours.
func (s *Server) handleRequestVote(sender int, request RequestVote) {
	panic("not written yet")
}

// Stage 1: count a vote, and become the leader once there is a majority.
func (s *Server) handleVote(sender int, response RequestVoteResponse) {
	panic("not written yet")
}

// Stage 1: follow the leader. Stage 2: store its entries. Stage 3: apply committed ones.
func (s *Server) handleAppendEntries(sender int, request AppendEntries) {
	panic("not written yet")
}

// Stage 2: note what the follower has, or back up and retry. Stage 3: commit entries.
func (s *Server) handleAppendResponse(sender int, response AppendEntriesResponse) {
}

// Stage 5: install the leader's snapshot, and respond with AppendEntriesResponse.
func (s *Server) handleInstallSnapshot(sender int, request InstallSnapshot) {
	panic("not written yet")
}

// You can delete min and max if go.mod names version 1.21 or later.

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
