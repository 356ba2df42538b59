package jsbubble

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

// Config describes the place of a process in a bubble.
type Config[M any] struct {
	// Host makes the program's connections. The program stands still while one of them has a full window.
	Host fakenet.Host
	// Grain is at least a millisecond. Timers fire at its multiples, so a coarse one saves turns.
	Grain time.Duration
	// Receive gets the program's messages in their order. The program stands still until it returns.
	Receive func(M)
}

// Link connects a process to one bubble.
type Link struct {
	t       testing.TB
	process *Process
	host    fakenet.Host
	receive func(json.RawMessage)
	running sync.WaitGroup
	wake    chan struct{} // signals that pending is not empty
	conns   sync.Map      // the open connections, by their ID

	mu      sync.Mutex
	pending []event
}

// Join connects a process to the test's bubble until the test ends. The timers and connections of an earlier bubble are dropped.
// The link calls synctest.Wait, which allows only one caller at a time. So the test must sleep instead, and can have only one link.
func Join[M any](t testing.TB, p *Process, cfg Config[M]) *Link {
	l := &Link{t: t, process: p, host: cfg.Host, wake: make(chan struct{}, 1)}
	l.receive = func(text json.RawMessage) {
		var message M
		if err := json.Unmarshal(text, &message); err != nil {
			t.Errorf("decode the program's message %s: %v", text, err)
			return
		}
		cfg.Receive(message)
	}

	p.exchange(t, turn{Time: time.Now().UnixMilli(), Grain: max(cfg.Grain.Milliseconds(), 1)})
	l.running.Go(func() { l.run(t.Context()) })
	t.Cleanup(l.running.Wait)
	return l
}

// Send passes a message to the program in its next turn, as JSON.
func (l *Link) Send(message any) {
	text, err := json.Marshal(message)
	if err != nil {
		l.t.Errorf("encode a message to the program: %v", err)
		return
	}
	l.add(event{Type: "message", Message: text})
}

func (l *Link) add(e event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, e)
	chans.Wake(l.wake)
}

func (l *Link) takePending() (events []event) {
	l.mu.Lock()
	defer l.mu.Unlock()

	select {
	case <-l.wake:
	default:
	}
	events, l.pending = l.pending, nil
	return events
}

func (l *Link) run(ctx context.Context) {
	for ctx.Err() == nil {
		synctest.Wait() // one turn then takes all events of this instant
		answer := l.process.exchange(l.t, turn{Time: time.Now().UnixMilli(), Events: l.takePending()})
		for _, e := range answer.Events {
			l.handle(ctx, e)
		}

		select {
		case <-l.wake:
		case <-time.After(time.Until(time.UnixMilli(answer.Time))):
		case <-ctx.Done():
		}
	}
}

func (l *Link) handle(ctx context.Context, e event) {
	value, _ := l.conns.Load(e.ID)
	switch conn, isOpen := value.(net.Conn); {
	case e.Type == "message":
		l.receive(e.Message)
	case e.Type == "dial":
		l.running.Go(func() {
			err := l.connect(ctx, e.ID, e.Text)
			l.add(event{Type: "close", ID: e.ID, Text: err.Error()})
		})
	case e.Type == "data" && isOpen:
		_, _ = conn.Write(e.Data) // connect reports a broken connection
	case e.Type == "close" && isOpen:
		conn.Close()
	}
}

// connect dials, and passes on what arrives. It returns the reason why the connection has ended.
func (l *Link) connect(ctx context.Context, id int, addr string) error {
	conn, err := l.host.Dial(ctx, addr)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	l.conns.Store(id, conn)
	l.add(event{Type: "open", ID: id})

	buffer := make([]byte, 32<<10)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return err
		}
		l.add(event{Type: "data", ID: id, Data: bytes.Clone(buffer[:n])})
	}
}
