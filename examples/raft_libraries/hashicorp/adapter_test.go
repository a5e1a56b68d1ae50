// This file lets a library with goroutines take one step at a time. Each server runs in its own
// bubble of testing/synctest, whose clock stands still between events.

//go:debug asynctimerchan=0
//go:debug randseednop=0
package main

import (
	"math/rand"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

const tick = 50 * time.Millisecond

// A bubble's clock does not advance while it waits for a channel that was made outside it.
var (
	test     *testing.T
	inboxes  = map[uint64]chan Event{}
	finished = make(chan struct{})
)

func TestServe(t *testing.T) {
	runtime.GOMAXPROCS(1) // Goroutines then run in the same order nearly every time.
	test = t
	main()
}

// handle passes an event into the server's bubble, and waits until the step has finished.
func (s *Server) handle(event Event) (accepted bool) {
	if event.Event == "start" {
		if crashed := inboxes[event.Server]; crashed != nil {
			close(crashed)
			<-finished
		}
		inbox := make(chan Event)
		inboxes[event.Server] = inbox
		go synctest.Test(test, func(*testing.T) { s.run(inbox, event.Seed) })
	}
	inboxes[event.Server] <- event
	<-finished
	return s.accepted
}

func (s *Server) run(inbox chan Event, seed int64) {
	for event := range inbox {
		seed++
		rand.Seed(seed) // All servers share the generator from which the library draws timeouts.
		go s.react(event)
		if event.Event == "timeout" {
			time.Sleep(tick)
		}
		time.Sleep(instant)
		synctest.Wait()
		s.finishStep()
		if event.Event == "start" || event.Event == "timeout" {
			s.emit("set_timer", Object{"timer": "tick", "milliseconds": tick.Milliseconds()})
		}
		finished <- struct{}{}
	}
	s.stop()
	finished <- struct{}{}
}
