// Package demo implements `trunkline demo`. It starts three nodes, two backends and some clients
// that count every message. It then crashes a backend, kills a node and checks the counts.
//
// The nodes are `trunkline dev` processes on loopback. The backends and clients run in this
// process and use only the public SDK. Run stops all goroutines and processes before it returns.
package demo

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/process"
)

const (
	nodeCount   = 3
	stepTimeout = 30 * time.Second
)

// Options holds the flags of `trunkline demo`.
type Options struct {
	Clients int           `default:"25" placeholder:"N" help:"Total number of clients across all rooms."`
	Rooms   int           `default:"5" placeholder:"N" help:"Number of rooms, from 1 to the number of clients."`
	Rate    float64       `default:"20" placeholder:"N" help:"Number of messages that each client sends per second."`
	Before  time.Duration `default:"3s" placeholder:"TIME" help:"Delay before the first simulated failure."`
	After   time.Duration `default:"3s" placeholder:"TIME" help:"Time to keep the demo running after each recovery."`
	Keep    bool          `help:"Whether to keep the cluster running after the demo ends."`
}

// Validate returns an error if a flag is out of range.
func (o Options) Validate() error {
	if o.Rooms < 1 || o.Clients < o.Rooms {
		return fmt.Errorf("invalid --rooms %d: must be between 1 and --clients (%d)", o.Rooms, o.Clients)
	}
	if o.Rate < 0.1 || o.Rate > 1000 {
		return fmt.Errorf("invalid --rate %v: must be between 0.1 and 1000", o.Rate)
	}
	return nil
}

type demo struct {
	Options
	out        io.Writer
	start      time.Time
	statusTick <-chan time.Time // ticks when a status line is due
	fail       context.CancelCauseFunc
	goroutines sync.WaitGroup
	secret     string
	nodes      []*process.Dev
	backends   []*backend

	mu      sync.Mutex // guards the fields below and the fields of all clients
	clients []*client
	stopped bool // whether the clients must stop sending
}

// Run runs the demo and prints its progress to out. It returns an error if a step fails or a delivery guarantee is violated.
func Run(ctx context.Context, o Options, out io.Writer) error {
	dir, err := os.MkdirTemp("", "trunkline-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	d := &demo{Options: o, out: out, start: time.Now(), secret: rand.Text()}
	ctx, d.fail = context.WithCancelCause(ctx)
	defer d.goroutines.Wait()
	defer d.fail(nil)

	group := process.NewGroup()
	d.goroutines.Go(func() { d.fail(group.Run(ctx)) })
	if d.nodes, err = group.StartNodes(ctx, dir, nodeCount, "--log-level=warn"); err != nil {
		return err
	}
	for i, n := range d.nodes {
		d.printf("node-%d is running at http://%s (pid %d)", i+1, n.Client, n.PID())
	}
	for _, step := range []func(context.Context) error{d.startBackends, d.startClients, d.crashBackend, d.killNode, d.summarize} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if o.Keep {
		return d.keepRunning(ctx)
	}
	return nil
}

func (d *demo) keepRunning(ctx context.Context) error {
	d.printf("app %s keeps running until you press Ctrl-C", d.appID())
	d.withLock(func() { d.stopped = false })
	if err := d.pause(ctx, math.MaxInt64); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (d *demo) appID() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(d.secret))) }

// crashBackend crashes the backend that hosts the first client's room.
func (d *demo) crashBackend(ctx context.Context) error {
	if err := d.pause(ctx, d.Before); err != nil {
		return err
	}
	d.mu.Lock()
	if d.clients[0].backend != d.backends[0].name {
		d.backends[0], d.backends[1] = d.backends[1], d.backends[0]
	}
	d.mu.Unlock()
	victim, survivor := d.backends[0], d.backends[1]
	d.printf("CRASH: backend %s drops its connection without warning and loses its %d rooms", victim.name, victim.Rooms())
	victim.crash()
	took, err := d.waitForReplies(ctx, survivor)
	if err != nil {
		return fmt.Errorf("recover from backend crash: %w", err)
	}
	d.printf("RECOVERED in %.2f s: %s has all %d rooms, and no client was disconnected", took.Seconds(), survivor.name, survivor.Rooms())
	return d.pause(ctx, d.After)
}

// killNode kills the node that holds the tunnel of the remaining backend.
func (d *demo) killNode(ctx context.Context) error {
	if err := process.WaitForCluster(ctx, d.nodes); err != nil {
		return err
	}
	b := d.backends[1]
	index := b.node.Load()
	victim, affected := d.nodes[index], 0
	d.eachClient(func(c *client) {
		if c.addr == "ws://"+victim.Client {
			c.nodeKilled = true
			affected++
		}
	})
	d.printf("KILL -9: node-%d (pid %d) dies with %d clients and the tunnel of %s", index+1, victim.PID(), affected, b.name)
	victim.Kill()
	<-victim.Done()
	took, err := d.waitForReplies(ctx, b)
	if err != nil {
		return fmt.Errorf("recover from node failure: %w", err)
	}
	d.printf("RECOVERED in %.2f s: %d clients reconnected, and %s kept its rooms and moved to node-%d", took.Seconds(), affected, b.name, b.node.Load()+1)
	return d.pause(ctx, d.After)
}

func (d *demo) summarize(ctx context.Context) error {
	d.withLock(func() { d.stopped = true })
	if err := d.waitForClients(ctx, func(c *client) bool { return c.highestReply == c.sent }); err != nil {
		return fmt.Errorf("wait for last replies: %w", err)
	}
	var sent, handled, replies, repeated, unreported int
	d.eachClient(func(c *client) {
		sent += c.sent
		replies += c.replies
		handled += c.handled
		repeated += c.repeated
		if !c.gapReported {
			unreported += c.sent - c.replies
		}
	})
	fmt.Fprintf(d.out, summary, sent, handled, repeated, replies, sent-replies)
	if unreported > 0 {
		return fmt.Errorf("check delivery: %d replies were lost, but the SDK reported no gap", unreported)
	}
	return nil
}

const summary = `
messages sent      %5d
messages handled   %5d
    handled twice  %5d  (the next backend gets all messages that were not acknowledged)
replies received   %5d
    lost           %5d  (replies in flight can be lost in a failure; the SDK then calls OnGap)

Next, run 'trunkline dev --bots 20' and stop a backend in the console.
`

// waitForReplies waits until b has replied to a new message from every client, and returns the elapsed time.
func (d *demo) waitForReplies(ctx context.Context, b *backend) (time.Duration, error) {
	start := time.Now()
	sent := make(map[*client]int)
	d.eachClient(func(c *client) { sent[c] = c.sent })
	err := d.waitForClients(ctx, func(c *client) bool { return c.highestReply > sent[c] && c.backend == b.name })
	return time.Since(start), err
}

func (d *demo) waitForClients(ctx context.Context, done func(*client) bool) error {
	return d.waitFor(ctx, func() bool {
		all := true
		d.eachClient(func(c *client) { all = all && done(c) })
		return all
	})
}

func (d *demo) waitFor(ctx context.Context, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for !done() {
		if err := d.pause(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// pause sleeps for the given duration while printing periodic status lines. It returns early if ctx is canceled.
func (d *demo) pause(ctx context.Context, duration time.Duration) error {
	end := time.After(duration)
	for {
		select {
		case <-end:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-d.statusTick:
			var sent, replies int
			d.eachClient(func(c *client) {
				sent += c.sent
				replies += c.replies
			})
			d.printf("    %d messages sent, %d replies received", sent, replies)
		}
	}
}

func (d *demo) printf(format string, args ...any) {
	fmt.Fprintf(d.out, "%5.1f s  %s\n", time.Since(d.start).Seconds(), fmt.Sprintf(format, args...))
}
