// What the adapter offers to your server.

package main

import (
	"fmt"
	"math/rand"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
)

// Host is a server's only way to affect the world. It records each call, and carries them out in the
// same order once the server's method has returned. The server can crash between any two of them.
type Host struct {
	ID            int        // the number of this server
	Peers         []int      // the numbers of the other servers
	InitialVoters []int      // the voters with which the cluster began; before stage 7, all servers
	Rand          *rand.Rand // the source of all random numbers, so that a run can be repeated
	effects       *labEffects
}

// Send sends a message to a peer. It may be lost, delayed, reordered or duplicated.
func (h *Host) Send(to int, message any) {
	h.effects.add("send", `"to":%d,"message":%s`, to, labMessage{message}.encode())
}

// SetTimer has OnTimeout(name) called once. It replaces an earlier timer of that name.
func (h *Host) SetTimer(name string, milliseconds int) {
	h.effects.add("set_timer", `"timer":%s,"milliseconds":%d`, labJSON(name), milliseconds)
}

// CancelTimer cancels a timer, if it is set.
func (h *Host) CancelTimer(name string) {
	h.effects.add("cancel_timer", `"timer":%s`, labJSON(name))
}

// Save replaces what is on the disk, atomically and durably.
func (h *Host) Save(saved Saved) {
	h.effects.add("save", `"saved":%s`, labJSON(saved))
}

// Apply passes the next committed entry to the state machine, which a crash empties.
func (h *Host) Apply(entry Entry) {
	h.effects.add("apply", `"entry":%s`, labJSON(entry))
}

// Restore replaces the state machine's state.
func (h *Host) Restore(snapshot Snapshot) {
	h.effects.add("restore", `"snapshot":%s`, labJSON(snapshot))
}

// Reply tells a client that its command has taken effect.
func (h *Host) Reply(command string) {
	h.effects.add("reply", `"command":%s`, labJSON(command))
}

// ServeRead answers a read from the state machine as it is now.
func (h *Host) ServeRead(read int) {
	h.effects.add("serve_read", `"read":%d`, read)
}

// UseVoters reports that this server now needs a majority of voters, and of oldVoters unless nil.
func (h *Host) UseVoters(voters, oldVoters []int) {
	h.effects.add("use_voters", `"voters":%s,"old_voters":%s`, labJSON(voters), labJSON(oldVoters))
}

// TermOf returns the Term of any message, or 0 if it has no such field.
func TermOf(message any) int {
	if term := reflect.ValueOf(message).FieldByName("Term"); term.IsValid() {
		return int(term.Int())
	}
	return 0
}

// StampOf splits a command of stage 6, such as "ada#3". For any other command, ok is false.
func StampOf(command string) (client string, number int, ok bool) {
	client, digits, _ := strings.Cut(command, "#")
	number, err := strconv.Atoi(digits)
	if err != nil {
		return "", 0, false
	}
	return client, number, true
}

const labNoGoroutines = "a server must not use goroutines or time.AfterFunc; " +
	"call the host directly, which never blocks, and use host.SetTimer to act later"

// labEffects has the effects of the current event, as JSON.
type labEffects struct {
	text     []byte
	count    int
	isTraced bool
	isOpen   atomic.Bool
}

func (e *labEffects) add(effect, format string, values ...any) {
	if !e.isOpen.Load() {
		panic(labNoGoroutines)
	}
	if e.count++; e.count > 10_000 {
		panic("over 10,000 calls of the host in one event, which looks like an endless loop")
	}
	if e.count > 1 {
		e.text = append(e.text, ',')
	}
	e.text = fmt.Appendf(e.text, `{"effect":"%s",`, effect)
	e.text = fmt.Appendf(e.text, format, values...)
	if e.isTraced && e.count <= 1000 { // Stacks are too slow for an endless loop.
		e.text = fmt.Appendf(e.text, `,"stack":%s`, labJSON(labStack()))
	}
	e.text = append(e.text, '}')
}
