package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
)

type fanoutCommand struct {
	commonFlags
	protocolFlags
	loadFlags
	Window positiveInt `default:"1" help:"Number of broadcasts in flight."`
}

func (c *fanoutCommand) Run(ctx context.Context, out io.Writer) error {
	var rows []*row
	for _, tr := range c.transports() {
		if tr.unreliable {
			return fmt.Errorf("invalid --transport %q: fanout requires a reliable transport, such as ws or quic", tr.name)
		}
		if err := tr.checkSize(c.Size); err != nil {
			return err
		}
		if tr.baseline == "websocket" {
			rows = append(rows, baselineRow(tr, true, c.measure))
		}
		rows = append(rows, c.appRows(tr, backendCommand{Native: c.Native, Broadcast: true}, c.measure)...)
	}
	return c.run(ctx, out, rows)
}

// measure connects all clients to one room, waits until each receives broadcasts, and then measures the first client's broadcasts. The
// reported rate counts deliveries, so a broadcast to 1,000 clients counts 1,000 times.
func (c *fanoutCommand) measure(ctx context.Context, t *target) (sample, error) {
	conns, err := t.connectAll(ctx, int(c.Conns), int(c.Conns))
	if err != nil {
		return sample{}, err
	}

	f := &fanout{
		workload: newWorkload(ctx, c.loadFlags, conns),
		pending:  make([]atomic.Int64, c.Window),
		inFlight: make(chan struct{}, c.Window),
	}
	defer f.close()
	for i := range conns {
		f.spawn(func() error { return f.receive(i) })
	}

	if err := retry(f.ctx, setupTimeout, f.probe); err != nil {
		return sample{}, err
	}
	f.spawn(f.send)
	return f.measure(t.server)
}

// fanout is a workload in which the first connection sends and all connections receive.
type fanout struct {
	*workload
	joined   atomic.Int64   // number of connections that have received a probe
	pending  []atomic.Int64 // outstanding deliveries, indexed by sequence number modulo the window
	inFlight chan struct{}  // semaphore with one slot per broadcast in the window
}

// probe checks that every client has received a probe message. If not, it broadcasts another probe and returns an error, so
// that the caller retries. Probes are needed because a node confirms a join before the backend adds the client to the room.
func (f *fanout) probe() error {
	missing := len(f.conns) - int(f.joined.Load())
	if missing == 0 {
		return nil
	}
	err := f.conns[0].send(setHeader(bytes.Clone(f.template), 0, 0))
	return errors.Join(fmt.Errorf("wait for first broadcast: %d of %d clients received nothing", missing, len(f.conns)), err)
}

func (f *fanout) send() error {
	message := bytes.Clone(f.template)
	for seq := uint64(1); ; seq++ {
		select {
		case f.inFlight <- struct{}{}:
		case <-f.ctx.Done():
			return nil
		}
		if f.draining.Load() {
			return nil
		}

		f.pendingFor(seq).Store(int64(len(f.conns)))
		f.expected.Add(int64(len(f.conns)))
		if err := f.conns[0].send(setHeader(message, seq, f.elapsed())); err != nil {
			return err
		}
	}
}

func (f *fanout) receive(index int) error {
	r := receiver{workload: f.workload, index: index}
	for {
		before := r
		if _, err := r.receive(); err != nil {
			return err
		}

		if r.probed && !before.probed {
			f.joined.Add(1)
		}
		for seq := before.lastSeq + 1; seq <= r.lastSeq; seq++ {
			if f.pendingFor(seq).Add(-1) == 0 {
				<-f.inFlight
			}
		}
	}
}

func (f *fanout) pendingFor(seq uint64) *atomic.Int64 {
	return &f.pending[seq%uint64(len(f.pending))]
}
