package main

import (
	"context"
	"io"
	"time"

	"github.com/trunkline-edge/trunkline/internal/process"
	"github.com/trunkline-edge/trunkline/internal/sleep"
)

const (
	idlePerRoom    = 10
	maxWarmupConns = 200
)

type idleCommand struct {
	commonFlags
	protocolFlags
	Duration time.Duration `default:"2s" help:"Time to wait after a forced garbage collection before measuring memory."`
}

func (c *idleCommand) Run(ctx context.Context, out io.Writer) error {
	var rows []*row
	for _, tr := range c.transports() {
		tr.unreliable = false // heartbeats arrive on the reliable stream, and idle clients must respond to them
		if tr.baseline != "" {
			rows = append(rows, baselineRow(tr, false, c.measure))
		}
		rows = append(rows, c.appRows(tr, backendCommand{Native: c.Native}, c.measure)...)
	}
	return c.run(ctx, out, rows)
}

func (c *idleCommand) measure(ctx context.Context, t *target) (sample, error) {
	if err := t.warmUp(ctx, int(c.Conns)); err != nil {
		return sample{}, err
	}
	before, err := c.memoryAfterGC(ctx, t.server)
	if err != nil {
		return sample{}, err
	}
	conns, err := t.connectAll(ctx, int(c.Conns), idlePerRoom)
	if err != nil {
		return sample{}, err
	}
	l := newWorkload(ctx, loadFlags{}, conns)
	defer l.close()
	for _, conn := range conns {
		l.spawn(conn.discardMessages)
	}
	after, err := c.memoryAfterGC(l.ctx, t.server)
	return sample{MemoryMiB: after / (1 << 20), KiBPerConn: (after - before) / 1024 / float64(c.Conns)}, err
}

// memoryAfterGC forces a garbage collection on the server, waits for c.Duration and returns the resident memory in bytes.
// Left alone, an idle Go process would collect garbage only every two minutes.
func (c *idleCommand) memoryAfterGC(ctx context.Context, s *server) (float64, error) {
	for _, admin := range s.adminURLs {
		if _, err := process.Get(ctx, admin+"/debug/pprof/heap?gc=1"); err != nil {
			return 0, err
		}
	}
	if !sleep.For(ctx, c.Duration) {
		return 0, context.Cause(ctx)
	}
	u, err := s.readUsage(ctx)
	return u.memoryBytes, err
}

// warmUp opens and closes up to n connections, so that the server's one-time costs are not measured.
func (t *target) warmUp(ctx context.Context, n int) error {
	conns, err := t.connectAll(ctx, min(n, maxWarmupConns), idlePerRoom)
	closeAll(conns)
	return err
}
