//go:build e2e

package transports

import (
	"context"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// driver controls one connected client, regardless of its SDK and transport.
type driver interface {
	send(messages ...[]byte) error
	sendUnreliable(message []byte) error
	// leave waits until the backend has acknowledged all messages, and then closes the client.
	leave(ctx context.Context) error
	Next(ctx context.Context) (event, error)
}

// clientKind is a combination of a client SDK and a transport.
type clientKind struct {
	name      string
	transport string // the transport name that the backend sees
	// open starts a client that tries the nodes in turn.
	open           func(w *fixture, at destination) driver
	tools          []string // programs that must be installed
	maxMessageSize int      // size in bytes of the largest message that the client can send; 0 means 1 MiB
}

// destination identifies the room and the nodes that a client connects to.
type destination struct {
	nodes          harness.Cluster
	app            harness.App
	room, token    string
	backendVersion string
	region         string
}

// event is a notification from a client to its application.
type event struct {
	What   string    `json:"what"` // connected, message, gap, lost or closed
	Data   []byte    `json:"data"` // message payload
	Node   int       `json:"node"` // index of the connected node in destination.nodes
	Code   int       `json:"code"` // the final close code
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

// events records a client's events with their times.
type events struct{ eventlog.Log[event] }

func (q *events) add(all ...event) {
	for _, e := range all {
		e.At = time.Now()
		q.Add(e)
	}
}
