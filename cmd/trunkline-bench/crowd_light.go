package main

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/redial"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// joinTimeout limits a lightClient's wait for the node to confirm a join. It is the same as the Go SDK's timeout.
const joinTimeout = 10 * time.Second

// lightClient stands in for an sdk.Client with less CPU time. It resumes its session after a disconnect, and resends what
// the backend has not acknowledged. It has no timers, so it does not notice a silent node.
type lightClient struct {
	cfg  sdk.ClientConfig // only the addresses and their order, the app, the room, the token, TLS and the callbacks are used
	id   wire.ClientID
	seen uint64 // number of the last received message

	mu      sync.Mutex
	conn    *conn    // nil between connections
	acked   uint64   // number of the last acknowledged message
	pending [][]byte // the messages after it
}

func newLightClient(cfg sdk.ClientConfig) *lightClient {
	c := &lightClient{cfg: cfg}
	rand.Read(c.id[:])
	return c
}

// Send queues a message, and writes it if there is a connection. It never fails, because the next connection resends the message.
func (c *lightClient) Send(data []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = append(c.pending, data)
	if c.conn != nil {
		_ = c.conn.send(data)
	}
	return nil
}

// Run keeps the client connected, with the Go SDK's delays between attempts. The end of ctx does not close an open connection: Run returns
// nil when it would next redial. Unlike the SDK, it never gives up, and treats a node's GoAway frame as a broken connection.
func (c *lightClient) Run(ctx context.Context) error { return c.run(ctx, false) }

// run connects the client, serves the connection, and redials after each failure unless ctx has ended. It calls OnConnected and
// OnDisconnected for each connection. resumed tells whether the client has a session to resume already.
func (c *lightClient) run(ctx context.Context, resumed bool) error {
	retry := redial.New(c.cfg.Addrs, c.cfg.InOrder)
	for {
		addr, wait := retry.Next(redial.MaxDelay)
		if !chans.Sleep(ctx, wait) {
			return nil
		}

		conn, err := c.connect(ctx, addr, resumed)
		if err == nil {
			start := time.Now()
			c.cfg.OnConnected(sdk.Connected{Addr: addr, Resumed: resumed})
			err = c.serve(conn)
			resumed = true
			c.cfg.OnDisconnected(err)
			if time.Since(start) > redial.MaxDelay {
				retry.Reset()
			}
		}
		retry.Follow(policyOf(err))
	}
}

// policyOf returns how a client should reconnect after err: as the node's HTTP status or close code asks, and otherwise at another node.
func policyOf(err error) wire.Reconnect {
	if status, ok := errors.AsType[ws.StatusError](err); ok {
		return wire.CodeOfStatus(int(status)).Reconnect()
	}
	if closed, ok := errors.AsType[*sdk.CloseError](err); ok {
		return closed.Code.Reconnect()
	}
	return wire.ReconnectElsewhere
}

func (c *lightClient) connect(ctx context.Context, addr string, resumed bool) (*conn, error) {
	scheme, host, _ := strings.Cut(addr, "://")
	node := target{server: &server{clientAddr: host, tls: c.cfg.TLS}, transport: transportNamed(scheme), api: sdk.API{App: c.cfg.App}}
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

// serve reads the node's frames: it passes new messages to OnMessage, drops acknowledged ones, resends on request and answers heartbeats.
// When the connection fails or the node asks the client to move, serve closes the connection and returns the error.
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

// resend sends on conn the unacknowledged messages whose number is first or higher, and makes conn the connection that Send uses. It fails
// if the message with the number first was already acknowledged.
func (c *lightClient) resend(conn *conn, first uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first <= c.acked {
		return errors.New("node asks for an acknowledged message")
	}
	c.conn = conn
	conn.seq = first - 1
	for _, data := range c.pending[min(conn.seq-c.acked, uint64(len(c.pending))):] {
		conn.queue(data)
	}
	_ = conn.flush() // the reader notices a failure too
	return nil
}
