package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const callTimeout = 150 * time.Millisecond

// A Packet has one request, or the response to the request with the same Call.
type Packet struct {
	Call     Call
	Vote     *raft.RequestVoteRequest     `json:",omitempty"`
	Append   *raft.AppendEntriesRequest   `json:",omitempty"`
	Install  *raft.InstallSnapshotRequest `json:",omitempty"`
	Snapshot []byte                       `json:",omitempty"`
	Response json.RawMessage              `json:",omitempty"`
}

// A Call identifies a request. The caller's seed is different after each restart.
type Call struct{ Seed, Peer, Number uint64 }

// A Network is the library's Transport. A call blocks until its response arrives or it times out.
type Network struct {
	host     *Host
	id, seed uint64
	requests chan raft.RPC
	closed   chan struct{}
	lock     sync.Mutex
	counts   map[uint64]uint64 // how many calls each peer has been sent
	waiting  sync.Map          // a channel for the response to each Call in flight
}

func newNetwork(host *Host, start Event) *Network {
	return &Network{
		host: host, id: start.Server, seed: uint64(start.Seed),
		requests: make(chan raft.RPC), closed: make(chan struct{}), counts: map[uint64]uint64{},
	}
}

func (n *Network) send(to uint64, packet Packet, shown Object) {
	shown["raw"] = must(json.Marshal(packet))
	n.host.emit("send", Object{"to": to, "message": shown})
}

func (n *Network) call(to raft.ServerID, packet Packet, response any, shown Object) error {
	peer, arrived := number(to), make(chan []byte, 1)
	n.lock.Lock()
	n.counts[peer]++
	packet.Call = Call{n.seed, peer, n.counts[peer]}
	n.lock.Unlock()
	n.waiting.Store(packet.Call, arrived)
	defer n.waiting.Delete(packet.Call)
	n.send(peer, packet, shown)
	// Go fires simultaneous timers in a random order, so no two calls get the same timeout.
	offset := time.Duration(peer)*time.Microsecond + time.Duration(packet.Call.Number)
	select {
	case data := <-arrived:
		return json.Unmarshal(data, response)
	case <-time.After(callTimeout + offset):
		return os.ErrDeadlineExceeded
	case <-n.closed:
		return raft.ErrTransportShutdown
	}
}

// receive passes a response to the call that waits for it, or a request to the library.
func (n *Network) receive(sender uint64, raw []byte) {
	var packet Packet
	check(json.Unmarshal(raw, &packet))
	ask := func(request any) any {
		responses := make(chan raft.RPCResponse, 1)
		n.requests <- raft.RPC{Command: request, Reader: bytes.NewReader(packet.Snapshot), RespChan: responses}
		response := <-responses
		check(response.Error)
		return response.Response
	}
	respond := func(response any, shown Object) {
		n.send(sender, Packet{Call: packet.Call, Response: must(json.Marshal(response))}, shown)
	}
	switch {
	case packet.Vote != nil:
		r := ask(packet.Vote).(*raft.RequestVoteResponse)
		respond(r, Object{"type": "RequestVoteResponse", "term": shift(r.Term), "vote_granted": r.Granted})
	case packet.Append != nil:
		r := ask(packet.Append).(*raft.AppendEntriesResponse)
		respond(r, showResult(r.Term, r.Success, packet.Append.PrevLogEntry+uint64(len(packet.Append.Entries))))
	case packet.Install != nil:
		r := ask(packet.Install).(*raft.InstallSnapshotResponse)
		respond(r, showResult(r.Term, r.Success, packet.Install.LastLogIndex))
	default:
		if arrived, found := n.waiting.LoadAndDelete(packet.Call); found {
			arrived.(chan []byte) <- packet.Response
		}
	}
}

func showResult(term uint64, success bool, index uint64) Object {
	return Object{"type": "AppendEntriesResponse", "term": shift(term), "success": success, "match_index": shift(index)}
}

func (n *Network) RequestVote(
	to raft.ServerID, _ raft.ServerAddress, r *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	return n.call(to, Packet{Vote: r}, response, Object{
		"type": "RequestVote", "term": shift(r.Term), "candidate_id": n.id,
		"last_log_index": shift(r.LastLogIndex), "last_log_term": shift(r.LastLogTerm),
	})
}

func (n *Network) AppendEntries(
	to raft.ServerID, _ raft.ServerAddress, r *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	return n.call(to, Packet{Append: r}, response, Object{
		"type": "AppendEntries", "term": shift(r.Term), "leader_id": n.id,
		"prev_log_index": shift(r.PrevLogEntry), "prev_log_term": shift(r.PrevLogTerm),
		"entries": showEntries(r.Entries...), "leader_commit": shift(r.LeaderCommitIndex),
	})
}

func (n *Network) InstallSnapshot(
	to raft.ServerID, _ raft.ServerAddress, r *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, source io.Reader,
) error {
	data := must(io.ReadAll(source))
	return n.call(to, Packet{Install: r, Snapshot: data}, response, Object{
		"type": "InstallSnapshot", "term": shift(r.Term), "leader_id": n.id, "snapshot": json.RawMessage(data),
	})
}

func (n *Network) Consumer() <-chan raft.RPC                               { return n.requests }
func (n *Network) LocalAddr() raft.ServerAddress                           { return member(n.id).Address }
func (n *Network) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (n *Network) DecodePeer(data []byte) raft.ServerAddress               { return raft.ServerAddress(data) }

// The fast path for heartbeats, pipelines and leadership transfers are not tested.

func (n *Network) SetHeartbeatHandler(func(raft.RPC)) {}

func (n *Network) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (n *Network) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	return errors.ErrUnsupported
}
