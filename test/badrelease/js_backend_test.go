package badrelease

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/fakenet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// jsProcess runs JavaScript backends on the bubble's clock and network. testdata/backends.mjs is the other side.
//
// The two sides take turns. The process gets the time and what has happened, runs until it is idle, and answers with what it has done and
// the time of its next timer. The bubble's clock stands still meanwhile, because a goroutine that reads a pipe is not durably blocked.
type jsProcess struct {
	host fakenet.Host
	in   *json.Encoder
	out  *json.Decoder
	wake chan struct{} // signals that pending is not empty

	conns map[int]net.Conn // owned by run

	mu       sync.Mutex
	pending  []jsEvent
	backends []jsBackend // a backend's ID is its index
}

type jsBackend struct {
	release
	stopped chan struct{}
}

// jsEvent passes in either direction.
type jsEvent struct {
	// Type is "start", "stop", "stopped", "log" or "hit" for a backend, and "dial", "data" or "close" for a connection.
	Type    string
	ID      int
	Data    []byte   `json:",omitempty"`
	Text    string   `json:",omitempty"`
	Release *release `json:",omitempty"`
}

// jsTurn has the present time on its way to the process, and that of the next timer on its way back, in Unix milliseconds.
type jsTurn struct {
	Time   int64
	Events []jsEvent
}

// jsBackends returns the launcher of JavaScript backends, which all share one process.
func jsBackends(t *testing.T, host fakenet.Host) launcher {
	cmd := exec.Command("node", "--import", "./testdata/clock.mjs", "testdata/backends.mjs")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	testenv.Check(t, err)
	stdout, err := cmd.StdoutPipe()
	testenv.Check(t, err)
	testenv.Check(t, cmd.Start())

	p := &jsProcess{host: host, in: json.NewEncoder(stdin), out: json.NewDecoder(stdout), wake: make(chan struct{}, 1), conns: map[int]net.Conn{}}
	var running sync.WaitGroup
	running.Go(func() { p.run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		stdin.Close()
		testenv.Check(t, cmd.Wait())
	})
	return p.launch
}

func (p *jsProcess) launch(r release) (stop func()) {
	backend := jsBackend{r, make(chan struct{})}
	p.mu.Lock()
	id := len(p.backends)
	p.backends = append(p.backends, backend)
	p.mu.Unlock()

	p.send(jsEvent{Type: "start", ID: id, Release: &r})
	return func() {
		p.send(jsEvent{Type: "stop", ID: id})
		<-backend.stopped
	}
}

func (p *jsProcess) send(e jsEvent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = append(p.pending, e)
	chans.Wake(p.wake)
}

func (p *jsProcess) run(ctx context.Context) {
	for ctx.Err() == nil {
		synctest.Wait() // one turn then takes all events of this instant
		answer := p.takeTurn()
		for _, e := range answer.Events {
			p.handle(ctx, e)
		}

		select {
		case <-p.wake:
		case <-time.After(time.Until(time.UnixMilli(answer.Time))):
		case <-ctx.Done():
		}
	}

	for _, conn := range p.conns {
		conn.Close()
	}
}

func (p *jsProcess) takeTurn() (answer jsTurn) {
	p.mu.Lock()
	turn := jsTurn{time.Now().UnixMilli(), p.pending}
	p.pending = nil
	select {
	case <-p.wake:
	default:
	}
	p.mu.Unlock()

	must(p.in.Encode(turn))
	if err := p.out.Decode(&answer); err != nil {
		panic(fmt.Sprint("the process of the JavaScript backends has ended: ", err))
	}
	return answer
}

func (p *jsProcess) handle(ctx context.Context, e jsEvent) {
	switch e.Type {
	case "dial":
		conn, err := p.host.Dial(ctx, tunnelAddr)
		must(err)
		p.conns[e.ID] = conn
		go p.read(e.ID, conn)
	case "data":
		_, _ = p.conns[e.ID].Write(e.Data) // read reports a broken connection
	case "close":
		p.conns[e.ID].Close()
	case "log":
		fmt.Fprintln(p.backend(e.ID).log, time.Now().Format(time.RFC3339Nano), p.backend(e.ID).Name, e.Text)
	case "hit":
		p.backend(e.ID).onHit()
	case "stopped":
		close(p.backend(e.ID).stopped)
	}
}

func (p *jsProcess) backend(id int) jsBackend {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.backends[id]
}

func (p *jsProcess) read(id int, conn net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			p.send(jsEvent{Type: "close", ID: id})
			return
		}
		p.send(jsEvent{Type: "data", ID: id, Data: bytes.Clone(buffer[:n])})
	}
}
