// etcd's raft 3.4 in the labs, with PreVote and CheckQuorum.
package main

import (
	"encoding/json"
	"flag"
	"io"
	"log"
	"math"
	"math/rand"
	"strconv"
	"sync"
	"unsafe"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

var (
	followerReads = flag.Bool("follower-reads", false, "let every server accept reads")
	joint         = flag.Bool("joint", false, "change several voters at once, by joint consensus")
)

// The library draws its timeouts from a private generator, which it seeds from the clock.
//
//go:linkname timeouts go.etcd.io/etcd/raft.globalRand
var timeouts unsafe.Pointer

type generator struct {
	sync.Mutex
	random *rand.Rand
}

// A Disk is the library's storage in memory, with the members as of the last applied entry.
type Disk struct {
	*raft.MemoryStorage
	members raftpb.ConfState
}

func (d Disk) InitialState() (raftpb.HardState, raftpb.ConfState, error) {
	state, _, err := d.MemoryStorage.InitialState()
	return state, d.members, err
}

type Server struct {
	Host
	node      *raft.RawNode
	disk      Disk
	random    *rand.Rand
	applied   uint64
	confirmed []raft.ReadState // reads that wait for the state machine
}

func (s *Server) handle(event Event) (accepted bool) {
	if event.Event == "start" {
		s.random = rand.New(rand.NewSource(event.Seed))
	}
	(*generator)(timeouts).random = s.random
	switch event.Event {
	case "start":
		s.start(event)
		fallthrough
	case "timeout":
		s.node.Tick()
		s.emit("set_timer", Object{"timer": "tick", "milliseconds": 50})
	case "message":
		var message raftpb.Message
		check(message.Unmarshal(event.Message.Raw))
		if err := s.node.Step(message); err != raft.ErrStepPeerNotFound {
			check(err)
		}
	case "change":
		changes := changesTowards(event.Voters, s.disk.members)
		accepted = len(changes) > 0 && s.node.ProposeConfChange(raftpb.ConfChangeV2{Changes: changes}) == nil
	case "command":
		accepted = s.node.Propose([]byte(event.Command)) == nil
	case "read":
		if accepted = *followerReads || s.isLeader(); accepted {
			s.node.ReadIndex(strconv.AppendUint(nil, event.Read, 10))
		}
	case "snapshot":
		must(s.disk.CreateSnapshot(event.Snapshot.Index, &s.disk.members, s.encode(event.Snapshot)))
		check(s.disk.Compact(event.Snapshot.Index))
		s.save()
	}
	for s.node.HasReady() {
		s.carryOut(s.node.Ready())
	}
	return accepted
}

// isLeader excludes a leader that has been removed, which does not step down by itself.
func (s *Server) isLeader() bool {
	status, members := s.node.BasicStatus(), s.disk.members
	isVoter := contains(members.Voters, status.ID) || contains(members.VotersOutgoing, status.ID)
	return isVoter && status.RaftState == raft.StateLeader
}

func (s *Server) start(event Event) {
	s.disk = Disk{raft.NewMemoryStorage(), raftpb.ConfState{Voters: event.Voters}}
	var image raftpb.Message
	check(image.Unmarshal(event.Saved.Raw))
	s.write(raftpb.HardState{Term: image.Term, Vote: image.To, Commit: image.Commit}, image.Snapshot, image.Entries)
	s.load(image.Snapshot)
	s.node = must(raft.NewRawNode(&raft.Config{
		ID:                        event.Server,
		Storage:                   s.disk,
		HeartbeatTick:             1,
		ElectionTick:              4,
		MaxSizePerMsg:             64, // about five entries
		MaxInflightMsgs:           4,
		PreVote:                   true,
		CheckQuorum:               true,
		DisableProposalForwarding: true,
		Logger:                    &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}))
}

// carryOut saves, sends and applies, in the order that the library asks of its users.
func (s *Server) carryOut(ready raft.Ready) {
	if s.write(ready.HardState, ready.Snapshot, ready.Entries) {
		s.save()
	}
	for _, message := range ready.Messages {
		s.emit("send", Object{"to": message.To, "message": showMessage(message)})
		if message.Type == raftpb.MsgSnap {
			defer s.node.ReportSnapshot(message.To, raft.SnapshotFinish)
		}
	}
	s.load(ready.Snapshot)
	for at, entry := range showEntries(ready.CommittedEntries) {
		s.apply(entry)
		s.applied = entry.Index
		if native := ready.CommittedEntries[at]; native.Type == raftpb.EntryConfChangeV2 {
			var change raftpb.ConfChangeV2
			check(change.Unmarshal(native.Data))
			s.useMembers(*s.node.ApplyConfChange(change))
		}
	}
	s.confirmed = append(s.confirmed, ready.ReadStates...)
	for len(s.confirmed) > 0 && s.confirmed[0].Index <= s.applied {
		s.emit("serve_read", Object{"read": json.RawMessage(s.confirmed[0].RequestCtx)})
		s.confirmed = s.confirmed[1:]
	}
	s.node.Advance(ready)
}

// write stores those of its arguments that are not empty, and returns whether there were any.
func (s *Server) write(state raftpb.HardState, snapshot raftpb.Snapshot, entries []raftpb.Entry) bool {
	hasState, hasSnapshot := !raft.IsEmptyHardState(state), !raft.IsEmptySnap(snapshot)
	if hasState {
		check(s.disk.SetHardState(state))
	}
	if hasSnapshot {
		check(s.disk.ApplySnapshot(snapshot))
	}
	check(s.disk.Append(entries))
	return hasState || hasSnapshot || len(entries) > 0
}

func (s *Server) load(snapshot raftpb.Snapshot) {
	if !raft.IsEmptySnap(snapshot) {
		s.restore(snapshot.Data)
		s.applied = snapshot.Metadata.Index
		s.useMembers(snapshot.Metadata.ConfState)
	}
}

func (s *Server) useMembers(members raftpb.ConfState) {
	s.disk.members = members
	s.emit("use_voters", Object{"voters": members.Voters, "old_voters": members.VotersOutgoing})
}

// changesTowards returns the next step towards the wanted voters. To test both ways of joining,
// a server with an even id becomes a learner first.
func changesTowards(wanted []uint64, members raftpb.ConfState) (changes []raftpb.ConfChangeSingle) {
	for _, id := range wanted {
		if contains(members.Voters, id) {
			continue
		}
		if id%2 == 0 && !contains(members.Learners, id) {
			return []raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddLearnerNode, NodeID: id}}
		}
		changes = append(changes, raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeID: id})
	}
	for _, id := range members.Voters {
		if !contains(wanted, id) {
			changes = append(changes, raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeID: id})
		}
	}
	if len(changes) > 1 && !*joint {
		return changes[:1]
	}
	return changes
}

func contains(ids []uint64, id uint64) bool {
	for _, one := range ids {
		if one == id {
			return true
		}
	}
	return false
}

// save emits the whole disk. A message has a field for each part, so it serves as the encoding.
func (s *Server) save() {
	state, _, _ := s.disk.InitialState()
	image := raftpb.Message{Term: state.Term, To: state.Vote, Commit: state.Commit, Snapshot: must(s.disk.Snapshot())}
	if first, last := must(s.disk.FirstIndex()), must(s.disk.LastIndex()); first <= last {
		image.Entries = must(s.disk.Entries(first, last+1, math.MaxUint64))
	}
	s.emit("save", Object{"saved": Object{
		"current_term": state.Term,
		"voted_for":    state.Vote,
		"log":          showEntries(image.Entries),
		"snapshot":     json.RawMessage(image.Snapshot.Data),
		"raw":          must(image.Marshal()),
	}})
}

func showEntries(entries []raftpb.Entry) (shown []Entry) {
	for _, entry := range entries {
		if entry.Type != raftpb.EntryNormal {
			entry.Data = nil
		}
		shown = append(shown, Entry{entry.Index, entry.Term, string(entry.Data)})
	}
	return shown
}

func showMessage(m raftpb.Message) Object {
	shown := Object{"type": m.Type.String()}
	switch m.Type {
	case raftpb.MsgVote:
		shown = Object{"type": "RequestVote", "candidate_id": m.From, "last_log_index": m.Index, "last_log_term": m.LogTerm}
	case raftpb.MsgVoteResp:
		shown = Object{"type": "RequestVoteResponse", "vote_granted": !m.Reject}
	case raftpb.MsgApp, raftpb.MsgHeartbeat: // A heartbeat has no entries, and follows 0:0.
		shown = Object{
			"type": "AppendEntries", "leader_id": m.From, "leader_commit": m.Commit,
			"prev_log_index": m.Index, "prev_log_term": m.LogTerm, "entries": showEntries(m.Entries),
		}
	case raftpb.MsgAppResp:
		shown = Object{"type": "AppendEntriesResponse", "success": !m.Reject, "match_index": m.Index}
	case raftpb.MsgSnap:
		shown = Object{"type": "InstallSnapshot", "leader_id": m.From, "snapshot": json.RawMessage(m.Snapshot.Data)}
	}
	if len(m.Context) > 0 {
		shown["read"] = string(m.Context)
	}
	shown["term"], shown["raw"] = m.Term, must(m.Marshal())
	return shown
}
