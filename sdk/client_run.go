package sdk

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	heartbeatInterval = 15 * time.Second
	// readTimeout is how long the client waits for any data before it reconnects.
	readTimeout = 40 * time.Second
)

var errGoAway = &CloseError{Code: wire.CodeGoingAway, Reason: "node is going away"}

// errCannotResend forces a reconnect. The new connection starts at the oldest message that the client still has.
var errCannotResend = errors.New("node requested a message that is no longer in the send buffer")

// Run connects to the room and reconnects whenever the connection breaks. It returns nil when ctx is canceled. If the node's
// close code forbids a retry, it returns an error that wraps a [*CloseError].
//
// Call Run only once. Call [Client.Flush] before canceling ctx, or unacknowledged messages may be lost.
func (c *Client) Run(ctx context.Context) error {
	defer func() {
		c.mu.Lock()
		c.stopped = true
		c.pending, c.pendingBytes, c.nextUnsent = nil, 0, 0
		c.flushed.Broadcast()
		c.mu.Unlock()
	}()
	retry, logged := newBackoff(c.addrs, c.cfg.InOrder), loggedFailures{}
	for {
		if c.nearest != "" {
			retry.prefer(c.nearest, c.addrs)
			c.nearest = ""
		}
		addr, wait := retry.next()
		if !sleep(ctx, wait) {
			return nil
		}
		start := time.Now()
		accepted, err := c.connect(ctx, addr)
		if ctx.Err() != nil {
			return nil
		}
		if accepted && c.cfg.OnDisconnected != nil {
			c.cfg.OnDisconnected(err)
		}
		if accepted && (time.Since(start) > maxBackoff || errors.Is(err, errGoAway)) {
			retry.reset()
		}
		var closed *CloseError
		if errors.As(err, &closed) && !c.shouldReconnect(closed.Code, retry) {
			return err
		}
		if accepted {
			clear(logged)
			c.cfg.Log.Warn("disconnected from "+addr+", reconnecting", "err", err)
		} else if logged.shouldLog(addr) {
			c.cfg.Log.Warn("cannot connect to "+addr+", retrying", "err", addCertHint(err))
		}
	}
}

// shouldReconnect reports whether to reconnect after a close code, and updates the backoff. If the token was rejected and
// TokenSource is set, the client retries once with a new token.
func (c *Client) shouldReconnect(code wire.Code, retry *backoff) bool {
	policy := code.Reconnect()
	if code.NewToken() && c.cfg.TokenSource != nil && !c.tokenRejected {
		c.tokenRejected, policy = true, wire.ReconnectNow
		retry.reset()
	}
	retry.applyPolicy(policy)
	return policy != wire.ReconnectNever
}

// connect dials addr and serves the connection until it closes. accepted reports whether the handshake succeeded.
func (c *Client) connect(ctx context.Context, addr string) (accepted bool, err error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	token, err := c.fetchToken(dialCtx, c.tokenRejected)
	if err != nil {
		return false, fmt.Errorf("get token from TokenSource: %w", err)
	}
	t, err := c.dial(dialCtx, addr)
	if err != nil {
		return false, addPortHint(addr, err)
	}
	defer t.close()
	in := &frameReader{t: t}
	stop := context.AfterFunc(dialCtx, t.close)
	body, err := c.handshake(t, in, token)
	if !stop() && err == nil {
		err = dialCtx.Err()
	}
	if err != nil {
		if strings.HasPrefix(addr, "ws") { // the upgrade has succeeded, so the port is correct
			return false, err
		}
		return false, addPortHint(addr, err)
	}
	if c.cfg.Auto {
		defer c.measureRegions(ctx, addr)()
	}
	return true, c.serve(ctx, t, in, addr, body)
}

// handshake sends the hello and the Connect frame, and reads the node's response.
func (c *Client) handshake(t transport, in *frameReader, token string) (*wire.ConnectedBody, error) {
	body := wire.ConnectBody{
		App: c.app, Client: c.id, Next: c.firstSeq(), Seen: c.lastReceived, Room: []byte(c.cfg.Room), Token: []byte(token),
		Version: []byte(c.cfg.Version), BackendVersion: []byte(c.cfg.BackendVersion),
	}
	if err := body.Check(); err != nil {
		return nil, fmt.Errorf("build connect request: %w", err)
	}
	f := wire.Frame{Type: wire.Connect, Payload: body.Append(nil)}
	if c.everConnected {
		f.Flags = wire.Resumed
	}
	ours := wire.OurHello()
	if err := t.write(wire.AppendFrame(wire.AppendHello(nil, ours), &f)); err != nil {
		return nil, err
	}
	theirs, err := in.readHello()
	if err != nil {
		return nil, err
	}
	if err := in.readFrame(&f); err != nil {
		return nil, err
	}
	switch f.Type {
	case wire.Close:
		return nil, &CloseError{Code: f.Code, Reason: string(f.Payload)}
	case wire.Connected:
		if err := ours.Check(theirs); err != nil {
			return nil, err
		}
		var reply wire.ConnectedBody
		return &reply, reply.Decode(f.Payload)
	}
	return nil, fmt.Errorf("read handshake reply: got %v frame, want %v", f.Type, wire.Connected)
}

// serve runs one connection. It reads the stream on the calling goroutine, and starts goroutines for writing and for
// datagrams.
func (c *Client) serve(ctx context.Context, t transport, in *frameReader, addr string, reply *wire.ConnectedBody) error {
	resumed := c.everConnected
	c.everConnected, c.tokenRejected = true, false
	out := &outbox{c: c, t: t, ready: make(chan struct{}, 1)}
	c.mu.Lock()
	c.out = out
	gap := Gap{Lost: c.lost}
	c.lost = 0
	c.mu.Unlock()
	c.startAt(reply.Next)
	if resumed && reply.Down > c.lastReceived+1 {
		gap.From, gap.To, gap.Certain = c.lastReceived+1, reply.Down-1, true
	}
	c.lastReceived, c.lastUnreliable = max(reply.Down, 1)-1, 0
	c.cfg.Log.Debug("connected", "addr", addr, "room", reply.Room.String())
	if c.cfg.OnConnected != nil {
		c.cfg.OnConnected(Connected{Addr: addr, Room: reply.Room, State: reply.Room, Resumed: resumed})
	}
	if gap != (Gap{}) {
		c.reportGap(gap)
	}
	ended := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { out.writeLoop(ctx, ended) })
	if d, ok := t.(datagramTransport); ok {
		wg.Go(func() { c.readDatagrams(d) })
	}
	err := c.readLoop(ctx, in, out, &wg)
	close(ended)
	t.close()
	wg.Wait()
	c.markDisconnected()
	return err
}

func (c *Client) reportGap(g Gap) {
	c.callbackMu.Lock()
	defer c.callbackMu.Unlock()
	if c.cfg.OnGap != nil {
		c.cfg.OnGap(g)
	}
}

func (c *Client) readLoop(ctx context.Context, in *frameReader, out *outbox, wg *sync.WaitGroup) error {
	var f wire.Frame
	var message reassembler
	for {
		if err := in.readFrame(&f); err != nil {
			return err
		}
		switch f.Type {
		case wire.Data:
			if err := c.handleData(&f, &message); err != nil {
				return err
			}
		case wire.Ack:
			c.handleAck(f.Seq)
		case wire.Lost:
			if f.Index == 0 || f.Index >= f.Seq {
				return fmt.Errorf("read from node: Lost frame has invalid sequence range [%d, %d)", f.Index, f.Seq)
			}
			c.handleAck(f.Seq - 1)
			c.reportGap(Gap{Lost: int(f.Seq - f.Index)})
		case wire.Repeat:
			if !c.resendFrom(f.Seq) {
				return errCannotResend
			}
		case wire.Gap:
			g := Gap{}
			if f.Index < f.Seq {
				g = Gap{From: f.Index, To: f.Seq - 1, Certain: true}
			}
			c.lastReceived = max(f.Seq, 1) - 1
			c.reportGap(g)
		case wire.Heartbeat:
			if ctx.Err() != nil {
				return ctx.Err() // the writer may be blocked and unable to close the connection
			}
			out.sendControl(&wire.Frame{Type: wire.HeartbeatAck, Seq: f.Seq})
			// The node stops reading while the room has no backend. The heartbeat shows that the node is alive, so a blocked
			// write may keep waiting.
			_ = out.t.extendWriteDeadline()
		case wire.HeartbeatAck:
		case wire.Token:
			if c.cfg.TokenSource != nil && out.renewing.CompareAndSwap(false, true) {
				wg.Go(func() { out.renewToken(ctx) })
			}
		case wire.GoAway:
			return errGoAway
		case wire.Close:
			return &CloseError{Code: f.Code, Reason: string(f.Payload)}
		default:
			return fmt.Errorf("read from node: unexpected %v frame", f.Type)
		}
	}
}

type reassembler struct {
	seq  uint64
	size int
	buf  []byte
}

// handleData processes a Data frame. It drops duplicates and reports skipped sequence numbers as a gap. Unreliable messages are
// numbered separately and never cause a gap.
func (c *Client) handleData(f *wire.Frame, m *reassembler) error {
	payload := f.Payload
	if f.Flags&wire.Unreliable != 0 {
		c.deliverUnreliable(f)
		return nil
	}
	if f.Flags&(wire.More|wire.Cont) != 0 {
		var err error
		payload, err = m.add(f, c.cfg.MaxMessage)
		if errors.Is(err, ErrTooBig) && f.Seq > c.lastReceived { // otherwise the backend resends it after each reconnect
			c.reportGap(Gap{From: c.lastReceived + 1, To: f.Seq, Certain: true})
			c.lastReceived = f.Seq
		}
		if err != nil || payload == nil {
			return err
		}
	}
	if f.Seq <= c.lastReceived {
		return nil
	}
	if f.Seq > c.lastReceived+1 {
		c.reportGap(Gap{From: c.lastReceived + 1, To: f.Seq - 1, Certain: true})
	}
	c.lastReceived = f.Seq
	c.callbackMu.Lock()
	defer c.callbackMu.Unlock()
	c.deliverLocked(payload)
	return nil
}

// add appends a fragment. It returns the complete message after the last fragment, and nil until then.
func (m *reassembler) add(f *wire.Frame, limit int) ([]byte, error) {
	if f.Flags&wire.Cont == 0 {
		if int(f.Size) > limit {
			return nil, fmt.Errorf("read %d bytes from node with a limit of %d: %w", f.Size, limit, ErrTooBig)
		}
		*m = reassembler{seq: f.Seq, size: int(f.Size), buf: append([]byte(nil), f.Payload...)}
		return nil, nil
	}
	have, last := len(m.buf)+len(f.Payload), f.Flags&wire.More == 0
	switch {
	case m.size == 0 || f.Seq != m.seq:
		return nil, fmt.Errorf("reassemble message %d: first fragment is missing", f.Seq)
	case have > m.size || last && have < m.size:
		return nil, fmt.Errorf("reassemble message %d: fragments total %d bytes, want %d", f.Seq, have, m.size)
	case !last && have == m.size:
		return nil, fmt.Errorf("reassemble message %d: final fragment has the More flag set", f.Seq)
	}
	m.buf = append(m.buf, f.Payload...)
	if !last {
		return nil, nil
	}
	message := m.buf
	*m = reassembler{}
	return message, nil
}
