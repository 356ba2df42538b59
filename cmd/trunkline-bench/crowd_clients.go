package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	// paceTick is the interval at which a process sends the messages that are due.
	paceTick = 50 * time.Millisecond
	// recoveryTimeout limits the wait for the clients' replies, after a fault and at the end of the run.
	recoveryTimeout = 2 * time.Minute
)

// crowdOrder is the next step for a process of clients: to join their rooms, start sending, recover from a fault, or stop. An empty order
// only asks for a crowdReport.
type crowdOrder struct {
	Join  *crowdShare
	Pace  time.Duration // each client starts to send at this interval
	Fault *crowdFault
	Stop  bool // the clients stop sending, and count their messages
}

// crowdShare is the part of the crowd that one process runs: its users and their kind of client, with the nodes' addresses, the app and
// its secret, and the rooms.
type crowdShare struct {
	Addrs       []string
	App, Secret string
	CAFile      string // empty without TLS
	Rooms       []string
	Users       []int
	UsesSDK     bool // whether the clients are sdk.Client instead of lightClient
}

// crowdFault describes a node or backend that has just been killed: the time, the node's URL, and the backends that are affected.
type crowdFault struct {
	At       time.Time
	Node     string   // its URL, if it was a node
	Backends []uint32 // the killed backend, or the backends whose tunnel ended at the killed node
}

// crowdReport has the round trips, disconnects and recovery times that one process's clients have seen since their last report, and any
// error. The report after the order to stop also counts the sent, lost, repeated and retried messages.
type crowdReport struct {
	Err         string
	RoundTrips  []time.Duration
	Disconnects map[string]int // by reason; without the connections to a killed node
	// Returns and Pauses are the times from a fault to the reply to the next message. Returns covers the clients of the killed node, and
	// Pauses the SDK clients of the affected backends.
	Returns, Pauses []time.Duration
	// These counts of messages cover the whole run, and are set only after the order to stop.
	Sent, Lost, Repeated, Retried int
}

// crowdClientsCommand runs clients. It prints a TCP address, accepts one connection there, and answers each crowdOrder with a crowdReport.
type crowdClientsCommand struct{}

func (*crowdClientsCommand) Run(ctx context.Context, out io.Writer) error {
	go exitWithParent(ctx)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, ln.Addr())

	parent, err := ln.Accept()
	if ln.Close(); err != nil {
		return err
	}

	c := &crowd{disconnects: map[[2]string]int{}}
	for orders := json.NewDecoder(parent); ; {
		var order crowdOrder
		if err := orders.Decode(&order); err != nil {
			return err
		}
		if err := json.NewEncoder(parent).Encode(c.follow(ctx, order)); err != nil {
			return err
		}
	}
}

// crowd holds the players of one client process, and collects their round trips and disconnects for the next report.
type crowd struct {
	players    []*player
	stopPacing func()
	deadNode   string

	mu          sync.Mutex // also guards the players
	roundTrips  []time.Duration
	disconnects map[[2]string]int // by node and reason
}

// crowdClient is the interface with which a player runs its client and sends messages. sdk.Client and lightClient implement it.
type crowdClient interface {
	Run(context.Context) error
	Send([]byte) error
}

type player struct {
	client crowdClient
	node   string       // URL of the first connection's node
	sent   uint32       // number of the last message
	reply  crowdMessage // the last reply
	// awaited is the number of the first message sent after a fault. answeredAt is when the first reply to it or a later message arrived.
	awaited    uint32
	answeredAt time.Time
}

func (c *crowd) follow(ctx context.Context, order crowdOrder) (r crowdReport) {
	var err error
	switch {
	case order.Join != nil:
		err = c.joinAll(ctx, order.Join)
	case order.Pace > 0:
		ctx, cancel := context.WithCancel(ctx)
		var pacing sync.WaitGroup
		pacing.Go(func() { c.pace(ctx, order.Pace) })
		c.stopPacing = func() { cancel(); pacing.Wait() }
	case order.Fault != nil:
		err = c.awaitRecovery(ctx, order.Fault, &r)
	case order.Stop:
		c.stopPacing()
		c.count(ctx, &r)
	}
	if err != nil {
		r.Err = err.Error()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	r.RoundTrips = c.roundTrips
	c.roundTrips = nil
	r.Disconnects = map[string]int{}
	for key, n := range c.disconnects {
		if node, reason := key[0], key[1]; node != c.deadNode {
			r.Disconnects[reason] += n
		}
	}
	clear(c.disconnects)
	return r
}

func (c *crowd) joinAll(ctx context.Context, share *crowdShare) error {
	trust, err := clientTLS(share.CAFile, "localhost")
	if err != nil {
		return err
	}
	c.players = make([]*player, len(share.Users))
	defer rand.Shuffle(len(c.players), func(i, j int) { c.players[i], c.players[j] = c.players[j], c.players[i] })
	return runParallel(ctx, len(c.players), func(_ context.Context, i int) (err error) {
		own := trust.Clone()
		own.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		c.players[i], err = c.join(ctx, share, share.Users[i], own)
		return err
	})
}

// join starts a user's client, which records its replies and disconnects in c, and returns the player once it is in its room, or fails
// after setupTimeout. All clients have the same addresses, as the clients of a game do. Like clients behind a load balancer, they learn no
// further addresses: a process with thousands of clients is slow to notice that a dial has succeeded, so each client would dial every
// learned node as well.
func (c *crowd) join(ctx context.Context, share *crowdShare, user int, config *tls.Config) (*player, error) {
	token, err := sdk.IssueToken(sdk.Secret(share.Secret), sdk.UserToken{User: strconv.Itoa(user)})
	if err != nil {
		return nil, err
	}

	p := new(player)
	joined := make(chan error, 1)
	node := ""
	newClient := func(cfg sdk.ClientConfig) (crowdClient, error) { return newLightClient(cfg), nil }
	if share.UsesSDK {
		newClient = func(cfg sdk.ClientConfig) (crowdClient, error) { return sdk.NewClient(cfg) }
	}

	p.client, err = newClient(sdk.ClientConfig{
		Addrs: share.Addrs, FixedAddrs: true, App: share.App, Room: share.Rooms[user/crowdPerRoom], Token: token, TLS: config,
		Log:       slog.New(slog.DiscardHandler),
		Dial:      func(ctx context.Context, _, addr string) (net.Conn, error) { return new(target).dialStream(ctx, addr) },
		OnMessage: func(data []byte) { c.receive(p, data) },
		OnConnected: func(to sdk.Connected) {
			if node = to.Addr; !to.Resumed {
				p.node = node
				joined <- nil
			}
		},
		OnDisconnected: func(err error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.disconnects[[2]string{node, disconnectReason(err)}]++
		},
	})
	if err != nil {
		return nil, err
	}

	go func() { chans.TrySend(joined, p.client.Run(ctx)) }() // ends with the process
	select {
	case err = <-joined:
		return p, err
	case <-time.After(setupTimeout):
		return nil, fmt.Errorf("user %d has not joined within %v", user, setupTimeout)
	}
}

// disconnectReason returns the text of err, without the addresses of a network error, so that equal reasons are counted together.
func disconnectReason(err error) string {
	if failed, ok := err.(*net.OpError); ok {
		err = failed.Err
	}
	return err.Error()
}

// pace makes each player send one message per interval until ctx ends, with the players spread evenly over the interval. A round trip
// starts when its message was due, even if this process is late.
func (c *crowd) pace(ctx context.Context, interval time.Duration) {
	slots := int(interval / paceTick)
	for slot, due := 0, time.Now(); chans.Sleep(ctx, time.Until(due)); slot, due = (slot+1)%slots, due.Add(paceTick) {
		c.mu.Lock()
		for i := slot; i < len(c.players); i += slots {
			c.players[i].send(due)
		}
		c.mu.Unlock()
	}
}

// send sends the player's next numbered message, with at as its send time. It ignores errors, because an unsent message counts as lost.
// The caller holds crowd.mu.
func (p *player) send(at time.Time) {
	p.sent++
	_ = p.client.Send(crowdMessage{Number: p.sent, SentAt: at.UnixNano()}.encode())
}

func (c *crowd) receive(p *player, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.reply = decodeCrowdMessage(data)
	now := time.Now()
	c.roundTrips = append(c.roundTrips, now.Sub(time.Unix(0, p.reply.SentAt)))
	if p.answeredAt.IsZero() && p.reply.Number >= p.awaited {
		p.answeredAt = now
	}
}

// awaitRecovery makes the affected clients send an extra message at once, and adds to r the time from the fault to each reply. It fails
// unless all replies arrive within recoveryTimeout. Affected are the clients of a killed node, and the SDK clients whose room has lost its
// backend or tunnel. Without the extra message, most clients would send nothing during the room's pause, and so not measure it.
func (c *crowd) awaitRecovery(ctx context.Context, f *crowdFault, r *crowdReport) error {
	c.deadNode = f.Node
	var hit []*player
	c.mu.Lock()
	for _, p := range c.players {
		if _, isSDK := p.client.(*sdk.Client); p.node == f.Node || isSDK && slices.Contains(f.Backends, p.reply.Backend) {
			p.send(time.Now())
			p.awaited = p.sent
			p.answeredAt = time.Time{}
			hit = append(hit, p)
		}
	}
	c.mu.Unlock()

	if err := c.await(ctx, hit, func(p *player) bool { return !p.answeredAt.IsZero() }); err != nil {
		return err
	}
	for _, p := range hit {
		if p.node == f.Node {
			r.Returns = append(r.Returns, p.answeredAt.Sub(f.At))
		} else {
			r.Pauses = append(r.Pauses, p.answeredAt.Sub(f.At))
		}
	}
	return nil
}

func (c *crowd) await(ctx context.Context, players []*player, done func(*player) bool) error {
	waiting := slices.Clone(players)
	return retry(ctx, recoveryTimeout, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		for len(waiting) > 0 && done(waiting[0]) {
			waiting = waiting[1:]
		}
		if len(waiting) > 0 {
			return fmt.Errorf("a client has had no reply within %v", recoveryTimeout)
		}
		return nil
	})
}

// count waits for up to recoveryTimeout for the reply to each client's last message, and then adds to r the numbers of sent, lost, repeated
// and retried messages, according to the tallies in the latest replies. A last message without a reply counts as lost too.
func (c *crowd) count(ctx context.Context, r *crowdReport) {
	_ = c.await(ctx, c.players, func(p *player) bool { return p.reply.Number == p.sent })
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.players {
		r.Sent += int(p.sent)
		r.Lost += int(p.reply.Tally.Missing + p.sent - p.reply.Tally.Last)
		r.Repeated += int(p.reply.Tally.Repeated)
		r.Retried += int(p.reply.Tally.Retried)
	}
}
