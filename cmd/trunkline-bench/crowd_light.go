package main

import (
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/sleep"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// These are the times of the Go SDK.
const (
	firstRedial, maxRedial = 50 * time.Millisecond, 5 * time.Second
	joinTimeout            = 10 * time.Second
)

// lightClient stands in for an sdk.Client with less CPU time. It resumes its session on another node, and resends what
// the backend has not acknowledged. It has no timers, so it does not notice a silent node.
type lightClient struct {
	cfg  sdk.ClientConfig // only the addresses, the app, the room, the token and the callbacks are used
	id   wire.ClientID
	seen uint64 // number of the last received message

	mu      sync.Mutex
	conn    *conn    // nil between connections
	acked   uint64   // number of the last acknowledged message
	pending [][]byte // the messages after it
}

func newLightClient(cfg sdk.ClientConfig) (crowdClient, error) {
	c := &lightClient{cfg: cfg}
	rand.Read(c.id[:])
	return c, nil
}

// Send never fails, because the next connection resends the message.
func (c *lightClient) Send(data []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending = append(c.pending, data); c.conn != nil {
		_ = c.conn.send(data)
	}
	return nil
}

// Run keeps the client connected until ctx ends. Like the SDKs, it tries the nodes in a random order of its own, and waits only
// between two rounds.
func (c *lightClient) Run(ctx context.Context) error {
	order, attempts := mathrand.Perm(len(c.cfg.Addrs)), 0
	for resumed, delay := false, time.Duration(0); sleep.For(ctx, delay/2+mathrand.N(delay/2+1)); {
		delay = min(2*max(delay, firstRedial), maxRedial)
		for range order {
			addr := c.cfg.Addrs[order[attempts%len(order)]]
			attempts++
			if conn, err := c.connect(ctx, addr, resumed); err == nil {
				c.cfg.OnConnected(sdk.Connected{Addr: addr, Resumed: resumed})
				c.cfg.OnDisconnected(c.serve(conn))
				resumed, delay = true, firstRedial
				break
			}
		}
	}
	return nil
}

func (c *lightClient) connect(ctx context.Context, addr string, resumed bool) (*conn, error) {
	node := target{server: &server{clientAddr: strings.TrimPrefix(addr, "ws://")}, api: sdk.API{App: c.cfg.App}}
	nc, err := node.dialWebSocket(ctx)
	if err != nil {
		return nil, err
	}
	nc.SetDeadline(time.Now().Add(joinTimeout))
	conn := newConn(nc, false)
	body := wire.ConnectBody{Client: c.id, Next: c.acked + 1, Seen: c.seen, Room: []byte(c.cfg.Room), Token: []byte(c.cfg.Token)}
	reply, err := conn.joinNative(&body, resumed)
	if err != nil {
		nc.Close()
		return nil, err
	}
	nc.SetDeadline(time.Time{})
	c.seen = max(reply.Down, 1) - 1
	c.handleAck(reply.Next - 1)
	if err := c.resend(conn, reply.Next); err != nil {
		nc.Close()
		return nil, err
	}
	return conn, nil
}

// serve handles frames until the connection ends, or the node asks the client to move.
func (c *lightClient) serve(conn *conn) (err error) {
	defer conn.nc.Close()
	for f := (wire.Frame{}); err == nil; {
		if err = conn.readFrame(&f); err != nil {
			break
		}
		switch f.Type {
		case wire.Data:
			if f.Seq > c.seen {
				c.seen = f.Seq
				c.cfg.OnMessage(f.Payload)
			}
		case wire.Gap:
			c.seen = max(f.Seq, 1) - 1
		case wire.Ack:
			c.handleAck(f.Seq)
		case wire.Lost: // the room's tally shows the loss
			c.handleAck(f.Seq - 1)
		case wire.Repeat:
			err = c.resend(conn, f.Seq)
		case wire.Heartbeat:
			err = conn.answerHeartbeat(&f)
		case wire.GoAway:
			err = errors.New("node is going away")
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn = nil
	return err
}

func (c *lightClient) handleAck(seq uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; c.acked < seq && len(c.pending) > 0; c.acked++ {
		c.pending = c.pending[1:]
	}
}

// resend sends the pending messages from the number first on, and makes conn carry the later ones.
func (c *lightClient) resend(conn *conn, first uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first <= c.acked {
		return errors.New("node asks for an acknowledged message")
	}
	c.conn, conn.seq = conn, first-1
	for _, data := range c.pending[min(conn.seq-c.acked, uint64(len(c.pending))):] {
		conn.queue(data)
	}
	_ = conn.flush() // the reader notices a failure too
	return nil
}
