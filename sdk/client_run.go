package sdk

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/redial"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// heartbeatInterval lets a quiet client notice a silent node, and reconnect, within a backend's default RejoinWait.
	heartbeatInterval = 6 * time.Second
)

var errGoAway = &CloseError{Code: wire.CodeGoingAway, Reason: "node is going away"}

// errCannotResend forces a reconnect. The new connection starts at the oldest message that the client still has.
var errCannotResend = errors.New("node requested a message that is no longer in the send buffer")

// Run connects to the room and reconnects whenever the connection breaks. It returns nil when ctx is canceled. If the node's
// close code forbids a retry, it returns an error that wraps a [*CloseError].
//
// Call Run only once. Call [Client.Flush] before canceling ctx. Run gives up the unacknowledged messages with a warning.
func (c *Client) Run(ctx context.Context) error {
	defer c.stop()
	defer c.nodes.Stop()
	search := nodeSearch{c: c, retry: redial.New(c.cfg.Addrs, c.cfg.InOrder), logged: loglimit.Limiter{Interval: failureLogInterval}}
	home := homeFinder{c: c}
	if c.cfg.Auto && c.nearest == "" {
		c.nearest = c.findFirstNode(ctx)
	}
	conn, err := search.run(ctx)
	for err == nil {
		if conn, err = c.serveUntilReplaced(ctx, conn, &search, &home); conn == nil && err == nil {
			conn, err = search.run(ctx)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// stop ends the client, and gives up its unacknowledged messages.
func (c *Client) stop() {
	c.mu.Lock()
	c.stopped = true
	c.waiting.Store(uint32(wire.NotWaiting))
	lost := len(c.pending) - c.countUpTo(c.completed, len(c.pending))
	c.pending, c.pendingBytes, c.nextUnsent = nil, 0, 0
	c.flushed.Broadcast()
	c.mu.Unlock()
	if lost > 0 { // OnGap would make the application reload a room that it has left
		c.cfg.Log.Warn("stopping with messages that the backend may not have handled; call Client.Flush first", "messages", lost)
	}
}

// connection is a transport that a node has accepted.
type connection struct {
	t     dial.Transport
	in    *frameReader
	addr  string
	seen  uint64 // the last received message when the client sent Connect
	reply *wire.ConnectedBody
	// renumbered is set until the first Gap, if the previous connection has begun another backend's numbering since Connect.
	renumbered bool

	origin   string // the configured address that has led to the node
	remote   netip.AddrPort
	dialTime time.Duration
	features wire.Features

	target     nodeTarget
	learned    atomic.Pointer[[]netip.AddrPort] // the node's latest list of nodes
	delaysAcks atomic.Bool                      // heartbeats acknowledge no messages, because a second connection is on trial
	answers    chan movableAnswer
	// Owned by the homeFinder.
	questions uint64
	leastRTT  time.Duration // starts as dialTime
}

// connect joins the room at addr, or at another node if addr is silent.
func (c *Client) connect(ctx context.Context, addr string) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	token, err := c.fetchToken(ctx, c.tokenRejected)
	if err != nil {
		return nil, fmt.Errorf("get token from TokenSource: %w", err)
	}
	return c.connectWith(ctx, addr, token, c.dialStaggered)
}

// connectWith joins the room on the connection that open returns for addr.
func (c *Client) connectWith(
	ctx context.Context, addr, token string, open func(context.Context, string) dial.Result[dial.Transport],
) (*connection, error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	d := open(dialCtx, addr)
	if d.Err != nil {
		return nil, addPortHint(addr, d.Err)
	}
	t := d.Conn
	conn := &connection{
		t: t, in: &frameReader{t: t}, addr: nodeURL(d), seen: c.lastReceived.Load(), origin: d.Origin, remote: d.Remote, dialTime: d.Took,
		target: nodeTarget{origin: d.Origin}, answers: make(chan movableAnswer, 1), leastRTT: d.Took,
	}
	if d.Learned {
		conn.target.at = d.Remote
	}
	stop := context.AfterFunc(dialCtx, func() { t.Close() })
	var err error
	conn.reply, err = c.handshake(conn, token)
	if !stop() && err == nil {
		err = dialCtx.Err()
	}
	if err == nil {
		return conn, nil
	}
	t.Close()
	c.withdrawNext()
	if blamesNode(err) {
		c.nodes.Avoid(d.Remote)
	}
	if d.Learned {
		if c.mayBeAnotherCluster(err) {
			c.nodes.Forget(d.Remote)
			err = errors.New(err.Error()) // hide the close code, which would stop the client
		}
		return nil, fmt.Errorf("connect to the learned node %s: %w", d.Remote, err)
	}
	if strings.HasPrefix(d.Origin, "ws") { // the upgrade has succeeded, so the port is correct
		return nil, err
	}
	return nil, addPortHint(d.Origin, err)
}

// handshake sends the hello and the Connect frame, and reads the node's response.
func (c *Client) handshake(conn *connection, token string) (*wire.ConnectedBody, error) {
	t, in := conn.t, conn.in
	body := wire.ConnectBody{
		App: c.app, Client: c.id, Next: c.announceNext(), Seen: conn.seen, Room: []byte(c.cfg.Room), Token: []byte(token),
		Version: []byte(c.cfg.Version), BackendVersion: []byte(c.cfg.BackendVersion),
	}
	if !c.everConnected {
		body.Region = []byte(c.cfg.Region)
	}
	if err := body.Check(); err != nil {
		return nil, fmt.Errorf("build connect request: %w", err)
	}
	f := wire.Frame{Type: wire.Connect, Payload: body.Append(nil)}
	if c.everConnected {
		f.Flags = wire.Resumed
	}
	ours := wire.OurHello()
	ours.Features |= wire.FeatureWaiting | wire.FeatureLateAcks
	if !c.cfg.FixedAddrs {
		ours.Features |= wire.FeatureNodes
	}
	if err := t.Send(wire.AppendFrame(wire.AppendHello(nil, ours), &f)); err != nil {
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
		conn.features = theirs.Features
		var reply wire.ConnectedBody
		return &reply, reply.Decode(f.Payload)
	}
	return nil, fmt.Errorf("read handshake reply: got %v frame, want %v", f.Type, wire.Connected)
}

// serve runs one connection. It reads the stream on the calling goroutine, and starts goroutines for writing and for
// datagrams. It calls onGoAway for each GoAway frame.
func (c *Client) serve(ctx context.Context, conn *connection, onGoAway func()) error {
	t, addr, reply, resumed := conn.t, conn.addr, conn.reply, c.everConnected
	c.everConnected, c.tokenRejected = true, false
	out := &outbox{c: c, t: t, ready: make(chan struct{}, 1)}
	out.watch.ping = func() time.Duration { return conn.dialTime + out.sendHeartbeat() }
	if !t.DetectsSilence() {
		out.watch.onSilent = func() { t.Close() }
	}
	conn.in.watch = &out.watch
	c.watchNodes(conn, out)
	c.mu.Lock()
	c.out = out
	c.mu.Unlock()
	c.startAt(reply.Next)
	c.askForAck()
	conn.renumbered = !sameNumbering(conn.seen, c.lastReceived.Load())
	var gap Gap
	// The reply is outdated if the previous connection has delivered more messages since Connect.
	if c.lastReceived.CompareAndSwap(conn.seen, max(reply.Down, 1)-1) && resumed && reply.Down > conn.seen+1 {
		gap.From, gap.To, gap.Certain = conn.seen+1, reply.Down-1, true
	}
	c.lastUnreliable = 0
	c.cfg.Log.Debug("connected", "addr", addr, "room", reply.Room.String())
	if c.cfg.OnConnected != nil {
		c.cfg.OnConnected(Connected{Addr: addr, Room: reply.Room, State: reply.Room, Resumed: resumed})
	}
	c.setWaiting(wire.NotWaiting) // the new node reports a wait that continues
	if gap != (Gap{}) {
		c.reportGap(gap)
	}
	ended := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { out.writeLoop(ctx, ended) })
	if d := t.Datagrams(); d != nil {
		wg.Go(func() { c.readDatagrams(d) })
	}
	err := c.readLoop(ctx, conn, out, &wg, onGoAway)
	if out.watch.stop() || errors.Is(err, dial.ErrUnresponsive) {
		err = dial.ErrUnresponsive
	}
	if closed, ok := errors.AsType[*CloseError](err); err == dial.ErrUnresponsive || ok && closed.Code == wire.CodeRestart {
		c.nodes.Avoid(conn.remote)
	}
	close(ended)
	t.Close()
	wg.Wait()
	c.markDisconnected()
	return err
}

func (c *Client) reportGap(g Gap) {
	c.callbackMu.Lock()
	defer c.callbackMu.Unlock()
	if c.cfg.OnGap != nil {
		c.cfg.OnGap(g)
	} else if g.Lost > 0 {
		c.cfg.Log.Warn("the backend may not have handled some messages; set ClientConfig.OnGap to react", "messages", g.Lost)
	}
}

func (c *Client) readLoop(ctx context.Context, conn *connection, out *outbox, wg *sync.WaitGroup, onGoAway func()) error {
	var f wire.Frame
	var message reassembler
	for {
		if err := conn.in.readFrame(&f); err != nil {
			return err
		}
		switch f.Type {
		case wire.Data:
			out.watch.use(false)
			if err := c.handleData(&f, &message); err != nil {
				return err
			}
		case wire.Ack:
			c.handleAck(f.Seq)
		case wire.Lost:
			if f.Index == 0 || f.Index >= f.Seq {
				return fmt.Errorf("read from node: Lost frame has invalid sequence range [%d, %d)", f.Index, f.Seq)
			}
			c.withdrawNext() // the next connection must not carry the dropped messages
			// Flush must not return before the report.
			c.reportGap(Gap{Lost: int(f.Seq - f.Index)})
			c.handleAck(f.Seq - 1)
		case wire.Repeat:
			if !c.resendFrom(f.Seq) {
				return errCannotResend
			}
		case wire.Gap:
			known := conn.renumbered && sameNumbering(f.Seq, c.lastReceived.Load()) && f.Seq <= c.lastReceived.Load()+1
			if conn.renumbered = false; known { // going back would deliver the next messages twice
				continue
			}
			g := Gap{}
			if f.Index < f.Seq {
				g = Gap{From: f.Index, To: f.Seq - 1, Certain: true}
			}
			c.lastReceived.Store(max(f.Seq, 1) - 1)
			c.reportGap(g)
		case wire.Heartbeat:
			if ctx.Err() != nil {
				return ctx.Err() // the writer may be blocked and unable to close the connection
			}
			out.sendControl(conn.heartbeatAck(f.Seq))
			// The node stops reading while the room has no backend. The heartbeat shows that the node is alive, so a blocked
			// write may keep waiting.
			_ = out.t.ExtendWriteDeadline()
			c.setWaiting(wire.WaitReason(f.Size))
		case wire.HeartbeatAck:
			conn.passAnswer(&f)
		case wire.Token:
			if c.cfg.TokenSource != nil && out.renewing.CompareAndSwap(false, true) {
				wg.Go(func() { out.renewToken(ctx) })
			}
		case wire.Nodes:
			if err := c.handleNodes(conn, &f); err != nil {
				return err
			}
		case wire.GoAway:
			onGoAway()
		case wire.Close:
			return &CloseError{Code: f.Code, Reason: string(f.Payload)}
		default:
			return fmt.Errorf("read from node: unexpected %v frame", f.Type)
		}
	}
}

// sameNumbering reports whether two message numbers belong to one session at a backend.
func sameNumbering(a, b uint64) bool { return max(a, b)-min(a, b) < wire.SequenceStride }

type reassembler struct {
	seq  uint64
	size int
	buf  []byte
}

// handleData processes a Data frame. It drops duplicates and reports skipped sequence numbers as a gap. Unreliable messages are
// numbered separately and never cause a gap.
func (c *Client) handleData(f *wire.Frame, m *reassembler) error {
	payload, last := f.Payload, c.lastReceived.Load()
	if f.Flags&wire.Unreliable != 0 {
		c.deliverUnreliable(f)
		return nil
	}
	if f.Flags&(wire.More|wire.Cont) != 0 {
		var err error
		payload, err = m.add(f, c.cfg.MaxMessage)
		if errors.Is(err, ErrTooBig) && f.Seq > last { // otherwise the backend resends it after each reconnect
			c.reportGap(Gap{From: last + 1, To: f.Seq, Certain: true})
			c.lastReceived.Store(f.Seq)
		}
		if err != nil || payload == nil {
			return err
		}
	}
	if f.Seq <= last {
		return nil
	}
	if f.Seq > last+1 {
		c.reportGap(Gap{From: last + 1, To: f.Seq - 1, Certain: true})
	}
	c.lastReceived.Store(f.Seq)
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
