//go:build e2e

package badrelease

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/jsbubble"
)

// timerGrain lets the timers of all backends share few turns.
const timerGrain = 250 * time.Millisecond

// jsProcess runs JavaScript backends on the bubble's clock and network. testdata/backends.mjs is the other side.
type jsProcess struct {
	link *jsbubble.Link

	mu       sync.Mutex
	backends []jsBackend // a backend's ID is its index
}

type jsBackend struct {
	release
	stopped chan struct{}
}

// jsMessage passes in either direction.
type jsMessage struct {
	Type    string // "start" or "stop" to the process, and "stopped", "log" or "hit" from it
	ID      int
	Text    string   `json:",omitempty"`
	Release *release `json:",omitempty"`
}

// jsBackends returns the launcher of JavaScript backends, which all share one process.
func jsBackends(t *testing.T, host fakenet.Host) launcher {
	p := &jsProcess{}
	cfg := jsbubble.Config[jsMessage]{Host: host, Grain: timerGrain, Receive: p.receive}
	p.link = jsbubble.Join(t, jsbubble.Start(t, "testdata/backends.mjs"), cfg)
	return p.launch
}

func (p *jsProcess) launch(r release) (stop func()) {
	backend := jsBackend{r, make(chan struct{})}
	p.mu.Lock()
	id := len(p.backends)
	p.backends = append(p.backends, backend)
	p.mu.Unlock()

	p.link.Send(jsMessage{Type: "start", ID: id, Release: &r})
	return func() {
		p.link.Send(jsMessage{Type: "stop", ID: id})
		<-backend.stopped
	}
}

func (p *jsProcess) receive(m jsMessage) {
	p.mu.Lock()
	backend := p.backends[m.ID]
	p.mu.Unlock()

	switch m.Type {
	case "log":
		fmt.Fprintln(backend.log, time.Now().Format(time.RFC3339Nano), backend.Name, m.Text)
	case "hit":
		backend.onHit()
	case "stopped":
		close(backend.stopped)
	}
}
