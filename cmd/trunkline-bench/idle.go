package main

import (
	"context"
	"io"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

const (
	idlePerRoom    = 10
	maxWarmupConns = 200
	// startupTime is a wait before measuring memory, in which a server finishes its start. nginx accepts connections before its workers have
	// allocated their memory.
	startupTime = 200 * time.Millisecond
)

type idleCommand struct {
	commonFlags
	protocolFlags
	Duration time.Duration `default:"2s" help:"Time to wait after a forced garbage collection before measuring memory."`
	Profile  string        `type:"existingdir" placeholder:"DIR" help:"Existing directory for the nodes' heap profiles. If omitted, profiling is disabled."`
}

func (c *idleCommand) Run(ctx context.Context, out io.Writer) error {
	var rows []*row
	for _, tr := range c.transports() {
		tr = tr.idle()
		if tr.baseline != "" {
			rows = append(rows, baselineRow(tr, false, c.measure))
		}
		rows = append(rows, c.appRows(tr, backendCommand{Native: c.Native}, c.measure)...)
	}
	return c.run(ctx, out, rows)
}

// idle returns the transport with unreliable messages turned off. Idle clients must answer heartbeats, which arrive on the reliable stream.
func (tr transport) idle() transport {
	tr.unreliable = false
	return tr
}

func (c *idleCommand) measure(ctx context.Context, t *target) (sample, error) {
	if err := t.warmUp(ctx, int(c.Conns)); err != nil {
		return sample{}, err
	}
	before, err := c.memoryAfterGC(ctx, t.server)
	if err != nil {
		return sample{}, err
	}
	return c.measureIdle(ctx, t, before, c.memoryAfterGC)
}

// measureResident measures how much resident memory of the server each idle client adds with its login and its join. It forces no garbage
// collection, so garbage counts too.
func (c *idleCommand) measureResident(ctx context.Context, t *target) (sample, error) {
	chans.Sleep(ctx, startupTime)
	before, err := t.readUsage(ctx)
	if err == nil && t.api.App != "" {
		err = t.ensureUsersAndRooms(ctx, int(c.Conns), 0)
	}
	if err != nil {
		return sample{}, err
	}
	return c.measureIdle(ctx, t, before.memoryBytes, c.memoryAfterWait)
}

// measureIdle connects idle clients, and then calls memory to read the server's memory. It returns that figure, and its growth per client
// since the reading before. With --profile, it also saves heap profiles.
func (c *idleCommand) measureIdle(ctx context.Context, t *target, before float64, memory func(context.Context, *server) (float64, error)) (sample, error) {
	conns, err := t.connectAll(ctx, int(c.Conns), idlePerRoom)
	if err != nil {
		return sample{}, err
	}

	l := newWorkload(ctx, loadFlags{}, conns)
	defer l.close()
	for _, conn := range conns {
		l.spawn(conn.discardMessages)
	}

	after, err := memory(l.ctx, t.server)
	if err == nil && c.Profile != "" {
		err = t.saveProfiles(ctx, c.Profile, "heap?gc=1")
	}
	return sample{MemoryMiB: after / (1 << 20), KiBPerConn: (after - before) / 1024 / float64(c.Conns)}, err
}

// memoryAfterGC forces a garbage collection on the server, waits for c.Duration and returns the resident memory in bytes.
// Left alone, an idle Go process would collect garbage only every two minutes.
func (c *idleCommand) memoryAfterGC(ctx context.Context, s *server) (float64, error) {
	for _, admin := range s.adminURLs {
		if _, err := subprocess.Get(ctx, admin+"/debug/pprof/heap?gc=1"); err != nil {
			return 0, err
		}
	}
	return c.memoryAfterWait(ctx, s)
}

func (c *idleCommand) memoryAfterWait(ctx context.Context, s *server) (float64, error) {
	if !chans.Sleep(ctx, c.Duration) {
		return 0, context.Cause(ctx)
	}
	u, err := s.readUsage(ctx)
	return u.memoryBytes, err
}

// warmUp opens and closes n connections, but at most maxWarmupConns, so that the server's one-time costs are not measured.
func (t *target) warmUp(ctx context.Context, n int) error {
	conns, err := t.connectAll(ctx, min(n, maxWarmupConns), idlePerRoom)
	closeAll(conns)
	return err
}
