// hashicorp/raft 1.1.2 in the labs, with its own goroutines and timers.
package main

import (
	"flag"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

var verifyLeader = flag.Bool("verify-leader", false, "confirm reads with VerifyLeader")

// instant is a timeout that expires within the step that sets it.
const instant = time.Nanosecond

// A Server passes events to the library, and is its state machine.
type Server struct {
	Host
	node        *raft.Raft
	disk        *Disk
	network     *Network
	accepted    bool // whether it has accepted the latest request
	appliedTerm uint64
	state       State
	voters      []uint64 // as the labs know them
}

// react handles an event in a goroutine of its own, so it may block until a later step.
func (s *Server) react(event Event) {
	switch event.Event {
	case "start":
		s.start(event)
	case "message":
		s.network.receive(event.Sender, event.Message.Raw)
	case "command":
		if s.accepted = s.isLeader(); s.accepted {
			s.node.Apply([]byte(event.Command), 0)
		}
	case "read":
		if s.accepted = s.isLeader(); s.accepted && s.confirmRead().Error() == nil {
			s.emit("serve_read", Object{"read": event.Read})
		}
	case "change":
		if s.accepted = s.isLeader(); s.accepted {
			if future := s.change(event.Voters); future == nil || future.Error() == raft.ErrEnqueueTimeout {
				s.accepted = false
			}
		}
	case "snapshot":
		s.state = s.encode(event.Snapshot)
		s.node.Snapshot()
	}
}

func (s *Server) start(event Event) {
	s.disk, s.network = openDisk(&s.Host, event.Saved.Raw), newNetwork(&s.Host, event)
	config := raft.DefaultConfig()
	config.LocalID = member(event.Server).ID
	config.HeartbeatTimeout = 400 * time.Millisecond
	config.ElectionTimeout = config.HeartbeatTimeout
	config.LeaderLeaseTimeout = config.HeartbeatTimeout
	config.CommitTimeout = 100 * time.Millisecond
	config.MaxAppendEntries = 4
	config.TrailingLogs = 2
	config.SnapshotInterval = 24 * time.Hour
	config.Logger = hclog.NewNullLogger()
	config.ShutdownOnRemove = false
	s.voters = event.Voters
	if event.Saved.Raw == nil && slices.Contains(event.Voters, event.Server) {
		var first raft.Configuration
		for _, id := range event.Voters {
			first.Servers = append(first.Servers, member(id))
		}
		check(raft.BootstrapCluster(config, s.disk, s.disk, s.disk, s.network, first))
	}
	s.node = must(raft.NewRaft(config, s, s.disk, s.disk, s.disk, s.network))
}

// change adds or removes one voter. It returns nil if the voters are already the wanted ones.
func (s *Server) change(wanted []uint64) raft.Future {
	for _, id := range wanted {
		if !slices.Contains(s.voters, id) {
			return s.node.AddVoter(member(id).ID, member(id).Address, 0, instant)
		}
	}
	for _, id := range s.voters {
		if !slices.Contains(wanted, id) {
			return s.node.RemoveServer(member(id).ID, 0, instant)
		}
	}
	return nil
}

// finishStep reports the voters that the library now uses, if they have changed.
func (s *Server) finishStep() {
	var voters []uint64
	for _, server := range s.node.GetConfiguration().Configuration().Servers {
		voters = append(voters, number(server.ID))
	}
	if !slices.Equal(voters, s.voters) {
		s.voters = voters
		s.emit("use_voters", Object{"voters": voters})
	}
}

// stop ends the goroutines of a server that has crashed. The labs see none of their effects.
func (s *Server) stop() {
	stopped := s.node.Shutdown()
	close(s.network.closed)
	check(stopped.Error())
}

func (s *Server) isLeader() bool { return s.node.State() == raft.Leader }

// confirmRead commits an empty command. VerifyLeader can replace that only after the leader has
// applied an entry of its own term.
func (s *Server) confirmRead() raft.Future {
	if *verifyLeader && s.appliedTerm == must(s.disk.GetUint64([]byte("CurrentTerm"))) {
		return s.node.VerifyLeader()
	}
	return s.node.Apply(nil, 0)
}

func (s *Server) Apply(log *raft.Log) any {
	s.appliedTerm = log.Term
	for _, entry := range showEntries(log) {
		s.apply(entry)
	}
	return nil
}

// StoreConfiguration applies a change of members as a no-op, so that a snapshot can end with it.
func (s *Server) StoreConfiguration(index uint64, _ raft.Configuration) {
	var log raft.Log
	check(s.disk.GetLog(index, &log))
	s.Apply(&log)
}

func (s *Server) Snapshot() (raft.FSMSnapshot, error) { return s.state, nil }

func (s *Server) Restore(source io.ReadCloser) error {
	s.restore(must(io.ReadAll(source)))
	return nil
}

// A State is an encoded snapshot of the labs.
type State []byte

func (s State) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(s)
	return err
}

func (State) Release() {}

func member(id uint64) raft.Server {
	name := strconv.FormatUint(id, 10)
	return raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name)}
}

func number(id raft.ServerID) uint64 { return must(strconv.ParseUint(string(id), 10, 64)) }

// shift converts an index or a term for the labs, which do not see the initial members' entry 1:1.
func shift(n uint64) uint64 { return max(n, 1) - 1 }

func showEntries(logs ...*raft.Log) (shown []Entry) {
	for _, log := range logs {
		entry := Entry{Index: shift(log.Index), Term: shift(log.Term)}
		if log.Type == raft.LogCommand {
			entry.Command = string(log.Data)
		}
		if entry.Index > 0 {
			shown = append(shown, entry)
		}
	}
	return shown
}
