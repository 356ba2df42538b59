package demo

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// client holds the message counters of one SDK client. Each client numbers its messages from 1.
type client struct {
	id          int
	addr        string // URL of the node that the client is connected to
	nodeKilled  bool   // the demo killed this client's node, so a disconnect is expected
	gapReported bool

	sent         int
	replies      int    // replies received, excluding duplicates
	handled      int    // messages handled by a backend, excluding duplicates
	repeated     int    // duplicate deliveries to a backend
	highestReply int    // highest message number in any reply
	backend      string // name of the backend that sent the latest reply
	latestReply  int    // message number in the latest reply
}

// countHandled records that a backend has handled a message of the form "CLIENT NUMBER".
func (d *demo) countHandled(data []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var id, number int
	if _, err := fmt.Sscan(string(data), &id, &number); err != nil || id < 0 || id >= len(d.clients) {
		return // ignore messages from clients outside the demo
	}
	switch c := d.clients[id]; {
	case number <= c.handled:
		c.repeated++
	case number == c.handled+1:
		c.handled++
	default:
		d.fail(fmt.Errorf("message %d of client %d was lost", c.handled+1, id))
	}
}

// countReply counts a reply of the form "CLIENT NUMBER BACKEND". Replies from one backend must arrive in order. After a room
// moves, the new backend may reply again to messages that the old backend had not acknowledged.
func (c *client) countReply(data []byte) error {
	var id, number int
	var backend string
	if _, err := fmt.Sscan(string(data), &id, &number, &backend); err != nil || id != c.id || number > c.sent {
		return fmt.Errorf("client %d received unexpected reply %q", c.id, data)
	}
	switch {
	case backend == c.backend && number <= c.latestReply:
		return fmt.Errorf("replies out of order: client %d received reply %d after reply %d", c.id, number, c.latestReply)
	case number > c.highestReply:
		c.replies++
		c.highestReply = number
	}
	c.backend, c.latestReply = backend, number
	return nil
}

func (d *demo) startClients(ctx context.Context) error {
	api := sdk.API{URL: "http://" + d.nodes[0].Client, App: d.appID()}
	var rooms []string
	for id := range d.Clients {
		token, err := api.LoginAnonymous(ctx)
		if err != nil {
			return err
		}
		if id < d.Rooms {
			room, err := api.Create(ctx, token, nil)
			if err != nil {
				return err
			}
			rooms = append(rooms, room)
		}
		if err := d.startClient(ctx, id, sdk.ClientConfig{App: d.appID(), Room: rooms[id%d.Rooms], Token: token}); err != nil {
			return err
		}
	}
	if err := d.waitForClients(ctx, func(c *client) bool { return c.replies > 0 }); err != nil {
		return fmt.Errorf("wait for first replies: %w", err)
	}
	d.printf("%d clients in %d rooms are each sending %v messages per second", d.Clients, d.Rooms, d.Rate)
	d.statusTick = time.Tick(time.Second)
	return nil
}

func (d *demo) startClient(ctx context.Context, id int, cfg sdk.ClientConfig) error {
	c := &client{id: id}
	d.withLock(func() { d.clients = append(d.clients, c) })
	for i := range nodeCount {
		cfg.Addrs = append(cfg.Addrs, "ws://"+d.nodes[(id+i)%nodeCount].Client)
	}
	cfg.InOrder = true
	cfg.Log = slog.New(slog.DiscardHandler)
	cfg.OnConnected = func(to sdk.Connected) { d.withLock(func() { c.addr = to.Addr }) }
	cfg.OnGap = func(sdk.Gap) { d.withLock(func() { c.gapReported = true }) }
	cfg.OnMessage = func(data []byte) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err := c.countReply(data); err != nil {
			d.fail(err)
		}
	}
	cfg.OnDisconnected = func(err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if !c.nodeKilled {
			d.fail(fmt.Errorf("client %d was disconnected from a running node: %w", id, err))
		}
		c.nodeKilled = false
	}
	conn, err := sdk.NewClient(cfg)
	if err != nil {
		return err
	}
	d.goroutines.Go(func() { d.fail(conn.Run(ctx)) })
	d.goroutines.Go(func() { d.fail(d.sendMessages(ctx, c, conn)) })
	return nil
}

func (d *demo) sendMessages(ctx context.Context, c *client, conn *sdk.Client) (err error) {
	for tick := time.Tick(time.Duration(float64(time.Second) / d.Rate)); err == nil && ctx.Err() == nil; <-tick {
		d.mu.Lock()
		if !d.stopped {
			c.sent++
			err = conn.Send(fmt.Appendf(nil, "%d %d", c.id, c.sent))
		}
		d.mu.Unlock()
	}
	return err
}

func (d *demo) withLock(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

// eachClient calls f for each client with d.mu held.
func (d *demo) eachClient(f func(*client)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.clients {
		f(c)
	}
}
