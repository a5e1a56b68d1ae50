// This file serves the lab protocol. Nothing in it depends on the library.

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

type Object = map[string]any

type Entry struct {
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Command string `json:"command"`
}

type Snapshot struct {
	Index    uint64         `json:"last_included_index"`
	Term     uint64         `json:"last_included_term"`
	Data     string         `json:"data"`
	Sessions map[string]int `json:"sessions"`
}

type Event struct {
	ID, Server, Sender, Read uint64
	Event, Timer, Command    string
	Trace                    bool
	Seed                     int64
	Peers, Voters            []uint64
	Snapshot                 Snapshot
	Message, Saved           struct{ Raw []byte }
}

// A Host collects the effects of one server, and keeps the sessions of its state machine.
type Host struct {
	emitting sync.Mutex // A library may emit from several goroutines.
	effects  []Object
	isTraced bool
	sessions map[string]int
}

func (h *Host) emit(effect string, fields Object) {
	fields["effect"] = effect
	if h.isTraced {
		fields["stack"] = string(debug.Stack())
	}
	h.emitting.Lock()
	defer h.emitting.Unlock()
	h.effects = append(h.effects, fields)
}

// apply applies a committed entry and replies to its client. A retry becomes a no-op.
func (h *Host) apply(entry Entry) {
	if client, digits, found := strings.Cut(entry.Command, "#"); found {
		defer h.emit("reply", Object{"command": entry.Command})
		if number := must(strconv.Atoi(digits)); number > h.sessions[client] {
			h.sessions[client] = number
		} else {
			entry.Command = ""
		}
	}
	h.emit("apply", Object{"entry": entry})
}

// encode returns the state for the library to store, and restore takes it back.
func (h *Host) encode(snapshot Snapshot) []byte {
	snapshot.Sessions = h.sessions
	return must(json.Marshal(snapshot))
}

func (h *Host) restore(data []byte) {
	var snapshot Snapshot
	check(json.Unmarshal(data, &snapshot))
	h.sessions = snapshot.Sessions
	h.emit("restore", Object{"snapshot": json.RawMessage(data)})
}

func respond(servers map[uint64]*Server, event Event) (response Object) {
	defer func() {
		if cause := recover(); cause != nil {
			response = Object{"error": fmt.Sprint(cause), "stack": string(debug.Stack())}
		}
	}()
	switch event.Event {
	case "hello":
		return Object{"protocol": 1}
	case "start":
		servers[event.Server] = &Server{Host: Host{sessions: map[string]int{}}}
	}
	server := servers[event.Server]
	server.effects, server.isTraced = nil, event.Trace
	accepted := server.handle(event)
	return Object{"accepted": accepted, "effects": server.effects}
}

func main() {
	flag.Parse()
	servers := map[uint64]*Server{}
	events, responses := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var event Event
		err := events.Decode(&event)
		if err == io.EOF {
			return
		}
		check(err)
		response := respond(servers, event)
		response["id"] = event.ID
		check(responses.Encode(response))
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
