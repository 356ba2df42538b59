package transports

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/process"
)

// driver is one client in one room.
type driver interface {
	send(messages ...[]byte) error
	sendUnreliable(message []byte) error
	// leave waits until the backend has acknowledged all messages, and ends the client.
	leave(ctx context.Context) error
	// next waits for the next event.
	next(ctx context.Context) (event, error)
}

// kind is a client on one transport.
type kind struct {
	name      string
	transport string // as the backend sees it
	// open starts a client that tries the nodes in turn.
	open func(w *world, at place) (driver, error)
	// missing says what the machine lacks for this client.
	missing string
	largest int // message in bytes that the client can send; 0 = enough
}

// place is where a client connects to.
type place struct {
	nodes            []*process.Dev
	app, room, token string
}

// event is something that a client tells the application.
type event struct {
	What   string    `json:"what"` // connected, message, gap, lost or closed
	Data   []byte    `json:"data"` // of a message
	Node   int       `json:"node"` // the client is connected to place.nodes[Node]
	Code   int       `json:"code"` // of closed, which is final
	Reason string    `json:"reason"`
	At     time.Time `json:"-"`
}

func (e event) String() string {
	switch e.What {
	case "connected":
		return fmt.Sprintf("connected to node %d", e.Node)
	case "closed":
		return fmt.Sprintf("closed with %d %q", e.Code, e.Reason)
	case "message":
		return fmt.Sprintf("message %.40q", e.Data)
	}
	return e.What
}

// events keeps what a client tells until the test asks for it.
type events struct {
	mu    sync.Mutex
	all   []event
	grown chan struct{} // has a value when all may have grown
}

func newEvents() *events { return &events{grown: make(chan struct{}, 1)} }

func (q *events) add(all ...event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range all {
		e.At = time.Now()
		q.all = append(q.all, e)
	}
	select {
	case q.grown <- struct{}{}:
	default:
	}
}

func (q *events) next(ctx context.Context) (event, error) {
	for {
		q.mu.Lock()
		if len(q.all) > 0 {
			e := q.all[0]
			q.all = q.all[1:]
			q.mu.Unlock()
			return e, nil
		}
		q.mu.Unlock()
		select {
		case <-q.grown:
		case <-ctx.Done():
			return event{}, errors.New("nothing more came")
		}
	}
}
