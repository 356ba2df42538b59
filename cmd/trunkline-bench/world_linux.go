package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/world"
)

// These are the titles of the report's two columns: results through Trunkline's nodes, and results over direct connections.
const (
	throughNodes = "Trunkline"
	directly     = "direct"
)

// A worldTrial is one measurement in a simulated world, with the name of the benchmark row to which it belongs.
type worldTrial struct {
	row     string
	measure func(*stage, context.Context) error
}

// sharedTrials lists the measurements of joins, downloads, ticks and a distant store. They leave the cluster unchanged, so they run one
// after another in one simulated world. The first trial needs links that are still unused.
var sharedTrials = []worldTrial{
	{"first-player", (*stage).measureFirstPlayer},
	{"far-room", (*stage).measureFarRoom},
	{"new-room", (*stage).measureNewRooms},
	{"download", (*stage).measureDownload},
	{"last-mile", (*stage).measureLastMile},
	{"ticks", func(s *stage, ctx context.Context) error { return s.measureLongLine(ctx, usualRooms, 0.005) }},
	{"ticks", func(s *stage, ctx context.Context) error { return s.measureLongLine(ctx, usualRooms, 0.02) }},
	{"many-rooms", func(s *stage, ctx context.Context) error {
		return s.measureLongLine(ctx, int(s.flags.ManyRooms), 0.005)
	}},
	{"far-store", (*stage).measureFarStore},
	{"busy-store", (*stage).measureBusyStore},
	{"typed-match", (*stage).measureTypedMatch},
}

func (c *worldCommand) Run(ctx context.Context, out io.Writer) error {
	if _, err := os.Stat(c.Script); err != nil && slices.Contains(c.SDK, world.JavaScript) {
		return fmt.Errorf("find the JavaScript backend: %w; run this in the repository, or pass --script or --sdk=go", err)
	}
	if c.Duration < time.Second {
		return fmt.Errorf("--duration must be at least 1s, got %v", c.Duration)
	}
	if c.StormInterval <= 0 || c.StormInterval > c.Watch && slices.Contains(c.Only, "storm") {
		return fmt.Errorf("--storm-interval must be positive and at most --watch, got %v", c.StormInterval)
	}

	// Enter a network namespace, because the players run in this process. Root gets no user namespace, because PostgreSQL must run as one
	// of the machine's users.
	if err := enterNetworkNamespace(ctx, os.Geteuid() != 0); err != nil {
		return err
	}

	run := &worldRun{flags: c}
	var rows []*row
	for _, sdk := range c.SDK {
		rows = append(rows, &row{Name: realtimeLabels[sdk], measure: func(ctx context.Context, _ *environment) (sample, error) {
			run.measure(ctx, sdk)
			return sample{}, ctx.Err()
		}})
	}
	if err := measureRounds(ctx, int(c.Rounds), rows); err != nil {
		return err
	}

	if c.JSON {
		return errors.Join(writeJSON(out, run.tables), run.failures)
	}
	return errors.Join(run.tables.writeMarkdown(out, rows), run.failures)
}

func (worldBackendCommand) Run(ctx context.Context) error { return world.RunBackend(ctx) }

// worldRun collects the figures and the errors of all simulated worlds. If a trial fails, the other trials still report their figures.
type worldRun struct {
	flags    *worldCommand
	tables   figureTables
	failures error
}

// measure runs the selected trials with one SDK, and collects their figures and errors. The shared trials run first, in one world. The
// fault trials mostly wait, so they run in parallel, each in a world of its own. The storm runs alone, because it needs all processors.
func (r *worldRun) measure(ctx context.Context, sdk string) {
	if trials := r.selected(sharedTrials); len(trials) > 0 {
		r.runWorlds(ctx, sdk, nil, [][]worldTrial{trials})
	}
	r.runWorlds(ctx, sdk, nil, slices.Collect(slices.Chunk(r.selected(faultTrials()), 1)))
	if trials := r.selected([]worldTrial{{"storm", (*stage).measureStorm}}); len(trials) > 0 {
		r.runWorlds(ctx, sdk, r.flags.storm().MoreNodes(), [][]worldTrial{trials})
	}
}

func (r *worldRun) selected(trials []worldTrial) []worldTrial {
	return slices.DeleteFunc(slices.Clone(trials), func(t worldTrial) bool { return !slices.Contains(r.flags.Only, t.row) })
}

func (r *worldRun) runWorlds(ctx context.Context, sdk string, moreNodes []string, worlds [][]worldTrial) {
	stages := make([]stage, len(worlds))
	var all sync.WaitGroup
	for i, trials := range worlds {
		s := &stages[i]
		s.flags, s.sdk = r.flags, sdk
		all.Go(func() { s.failure = s.run(ctx, moreNodes, trials) })
	}
	all.Wait()

	for _, s := range stages {
		r.failures = errors.Join(r.failures, s.failure)
		for _, f := range s.figures {
			r.tables.add(f.table, f.line+", "+realtimeLabels[sdk], f.column, f.value)
		}
	}
}

// stage holds one simulated network of regions in which trials run, and the figures that were measured in it.
type stage struct {
	*world.World
	flags   *worldCommand
	sdk     string
	figures []worldFigure
	failure error

	direct map[*world.Region]*world.DirectServer
}

type worldFigure struct {
	table, line, column string
	value               float64
}

func (s *stage) run(ctx context.Context, moreNodes []string, trials []worldTrial) (err error) {
	s.World, err = world.Start(ctx, world.Config{Binary: binaryPath(s.flags.Binary), Script: s.flags.Script, MoreNodes: moreNodes})
	if err != nil {
		return fmt.Errorf("start a world: %w", err)
	}
	defer s.Close()

	s.direct = map[*world.Region]*world.DirectServer{}
	for _, r := range s.Regions() {
		s.direct[r], err = s.StartDirectServer(r)
		if err != nil {
			return err
		}
	}

	for _, t := range trials {
		began := time.Now()
		if failure := t.measure(s, ctx); failure != nil {
			err = errors.Join(err, fmt.Errorf("measure %s with %s: %w", t.row, realtimeLabels[s.sdk], failure))
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		fmt.Fprintf(os.Stderr, "%s: %s (%.1fs)\n", realtimeLabels[s.sdk], t.row, time.Since(began).Seconds())
	}
	return err
}

func (s *stage) report(table, line, column string, value float64) {
	s.figures = append(s.figures, worldFigure{table, line, column, value})
}

// startApp starts a new app with a backend in each of the regions, and returns the app and the backends by region.
func (s *stage) startApp(ctx context.Context, regions ...*world.Region) (*world.App, map[*world.Region]world.Backend, error) {
	app, err := s.NewApp(ctx)
	if err != nil {
		return nil, nil, err
	}
	backends := map[*world.Region]world.Backend{}
	for _, r := range regions {
		if backends[r], err = app.StartBackend(ctx, r, s.sdk); err != nil {
			return nil, nil, err
		}
	}
	return app, backends, nil
}

// reportMedian calls try as often as --tries says, with a pause of 300 ms before each call, and reports the median in milliseconds.
func (s *stage) reportMedian(ctx context.Context, table, line, column string, try func() (time.Duration, error)) error {
	var times []time.Duration
	for range s.flags.Tries {
		chans.Sleep(ctx, 300*time.Millisecond) // lets the traffic of the last try end
		took, err := try()
		if err != nil {
			return err
		}
		times = append(times, took)
	}
	s.report(table, line, column, quantileMillis(times, 0.5))
	return nil
}

// inParallel calls f with the numbers below n, each in a goroutine, waits for all calls, and returns the first error.
func inParallel(n int, f func(i int) error) error {
	var all errgroup.Group
	for i := range n {
		all.Go(func() error { return f(i) })
	}
	return all.Wait()
}
