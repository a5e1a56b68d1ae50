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

var followerReads = flag.Bool("follower-reads", false, "let followers accept reads too")

// The library draws its timeouts from a private generator, which it seeds from the clock.
//
//go:linkname timeouts go.etcd.io/etcd/raft.globalRand
var timeouts unsafe.Pointer

type generator struct {
	sync.Mutex
	random *rand.Rand
}

// A Disk is the library's storage in memory, with members that are known from the start.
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
		check(s.node.Step(message))
	case "command":
		accepted = s.node.Propose([]byte(event.Command)) == nil
	case "read":
		if accepted = *followerReads || s.node.BasicStatus().RaftState == raft.StateLeader; accepted {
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

func (s *Server) start(event Event) {
	s.disk = Disk{raft.NewMemoryStorage(), raftpb.ConfState{Voters: append(event.Peers, event.Server)}}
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
	for _, entry := range showEntries(ready.CommittedEntries) {
		s.apply(entry)
		s.applied = entry.Index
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
	}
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
