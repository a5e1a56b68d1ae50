// Passes the labs' events to your server. You need not read or change the adapter's files.
// `huffleraft lab book lab-protocol` describes what they do.

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"runtime/debug"
)

type labEvent struct {
	ID       int        `json:"id"`
	Event    string     `json:"event"`
	Server   int        `json:"server"`
	Trace    bool       `json:"trace"`
	Peers    []int      `json:"peers"`
	Voters   []int      `json:"voters"`
	Seed     int64      `json:"seed"`
	Saved    Saved      `json:"saved"`
	Timer    string     `json:"timer"`
	Sender   int        `json:"sender"`
	Message  labMessage `json:"message"`
	Command  string     `json:"command"`
	Snapshot Snapshot   `json:"snapshot"`
	Read     int        `json:"read"`
}

func main() {
	runtime.GOMAXPROCS(1)      // The labs run a copy on each core.
	debug.SetMaxStack(8 << 20) // An endless recursion fails before it is taken for a hang.
	log.SetFlags(0)            // With timestamps, a failure would read differently each time.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	go func() {
		<-interrupts
		log.Fatalf("%s", labAllStacks())
	}()

	servers, effects := map[int]*Server{}, &labEffects{}
	input := bufio.NewReaderSize(os.Stdin, 1<<16)
	goroutines := runtime.NumGoroutine()
	for {
		line, err := input.ReadBytes('\n')
		if err != nil {
			return
		}
		var event labEvent
		if err := json.Unmarshal(line, &event); err != nil {
			log.Fatalf("fatal error: cannot decode an event: %v", err)
		}
		fields := event.handle(servers, effects)
		if runtime.NumGoroutine() > goroutines {
			starts := regexp.MustCompile(`created by .*\n\t(.*:\d+)`).FindAllSubmatch(labAllStacks(), -1)
			log.Fatalf("fatal error: %s\n%s", labNoGoroutines, starts[len(starts)-1][1])
		}
		fmt.Printf(`{"id":%d,"effects":[%s]%s}`+"\n", event.ID, effects.text, fields)
	}
}

// handle records the effects of the event, and returns any further fields of the response.
func (e *labEvent) handle(servers map[int]*Server, effects *labEffects) (fields string) {
	effects.text, effects.count, effects.isTraced = effects.text[:0], 0, e.Trace
	effects.isOpen.Store(true)
	defer func() {
		effects.isOpen.Store(false)
		if cause := recover(); cause != nil {
			effects.text = nil
			fields = fmt.Sprintf(`,"error":%s,"stack":%s`, labJSON(fmt.Sprint(cause)), labJSON(labStack()))
		}
	}()
	switch server := servers[e.Server]; e.Event {
	case "hello":
		return `,"protocol":1`
	case "start":
		host := &Host{e.Server, e.Peers, e.Voters, rand.New(rand.NewSource(e.Seed)), effects}
		servers[e.Server] = NewServer(host, e.Saved)
	case "timeout":
		server.OnTimeout(e.Timer)
	case "message":
		server.OnMessage(e.Sender, e.Message.value)
	case "command":
		return fmt.Sprintf(`,"accepted":%t`, server.OnCommand(e.Command))
	case "snapshot":
		server.OnSnapshot(e.Snapshot)
	case "read":
		return fmt.Sprintf(`,"accepted":%t`, server.OnRead(e.Read))
	case "change": // Only stage 7 needs this method.
		changer := any(server).(interface{ OnChange(voters []int) bool })
		return fmt.Sprintf(`,"accepted":%t`, changer.OnChange(e.Voters))
	}
	return ""
}

func labStack() (stack string) {
	callers := make([]uintptr, 32)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		stack += fmt.Sprintf("%s:%d\n", frame.File, frame.Line)
	}
	return stack
}

func labAllStacks() []byte {
	stacks := make([]byte, 1<<15)
	return stacks[:runtime.Stack(stacks, true)]
}
