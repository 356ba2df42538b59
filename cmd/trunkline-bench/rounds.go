package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"
)

// row is one benchmark configuration and its results. It becomes one line of the report.
type row struct {
	Name    string   `json:"name"`
	Samples []sample `json:"rounds"`

	measure func(context.Context, *environment) (sample, error)
	against *row // the same configuration with the --against binary, or nil
}

type measureFunc func(context.Context, *target) (sample, error)

// targetRow returns a report row whose every measurement first calls start to set up a server, and then calls measure on that target.
func targetRow(name string, measure measureFunc, start func(context.Context, *environment) (*target, error)) *row {
	return &row{Name: name, measure: func(ctx context.Context, e *environment) (sample, error) {
		t, err := start(ctx, e)
		if err != nil {
			return sample{}, err
		}
		return measure(ctx, t)
	}}
}

// clusterFunc is a function that measures a running cluster, and returns the sample.
type clusterFunc func(context.Context, *environment, *server) (sample, error)

// onApp returns a clusterFunc that starts an app's backend on the running cluster, and calls measure with a target for that app.
func onApp(tr transport, backend backendCommand, measure measureFunc) clusterFunc {
	return func(ctx context.Context, e *environment, s *server) (sample, error) {
		t, err := e.startApp(ctx, s, tr, backend)
		if err != nil {
			return sample{}, err
		}
		return measure(ctx, t)
	}
}

// binaryRow returns a report row that calls measure with the binary of --binary. If --against is set, a second row for that binary is
// attached to it.
func (f *runFlags) binaryRow(label string, measure func(ctx context.Context, e *environment, binary string) (sample, error)) *row {
	newRow := func(name, binary string) *row {
		return &row{Name: name + ", " + label, measure: func(ctx context.Context, e *environment) (sample, error) {
			return measure(ctx, e, binary)
		}}
	}
	r := newRow("trunkline", binaryPath(f.Binary))
	if f.Against != "" {
		r.against = newRow("against", f.Against)
	}
	return r
}

func (f *runFlags) clusterRow(label string, nodes int, disk bool, measure clusterFunc) *row {
	if nodes > 1 {
		label = fmt.Sprintf("%d nodes, %s", nodes, label)
	}
	return f.binaryRow(label, func(ctx context.Context, e *environment, binary string) (sample, error) {
		defer e.group.Kill() // nodes that stop together would each wait for the others
		s, err := e.startCluster(ctx, binary, nodes, disk)
		if err != nil {
			return sample{}, err
		}
		return measure(ctx, e, s)
	})
}

// withAgainst returns r, followed by its row for --against if it has one.
func (r *row) withAgainst() []*row {
	if r.against == nil {
		return []*row{r}
	}
	return []*row{r, r.against}
}

// nodeRows returns rows that measure a single node and, if --nodes is above 1, a cluster of that size, with --binary and any --against.
func (f *commonFlags) nodeRows(label string, measure clusterFunc) []*row {
	rows := f.clusterRow(label, 1, f.Disk, measure).withAgainst()
	if f.Nodes > 1 {
		rows = append(rows, f.clusterRow(label, int(f.Nodes), f.Disk, measure).withAgainst()...)
	}
	return rows
}

func (f *commonFlags) appRows(tr transport, backend backendCommand, measure measureFunc) []*row {
	return f.nodeRows(tr.name, onApp(tr, backend, measure))
}

// binaryPath returns the value of --binary, or else the program trunkline in this program's folder.
func binaryPath(flag string) string {
	self, _ := os.Executable() // on failure, the binary is looked up in PATH
	return cmp.Or(flag, filepath.Join(filepath.Dir(self), "trunkline"))
}

// run measures all rows for the requested number of rounds, and writes the report as JSON or Markdown.
func (f *runFlags) run(ctx context.Context, out io.Writer, rows []*row) error {
	if err := measureRounds(ctx, int(f.Rounds), rows); err != nil {
		return err
	}
	if f.JSON {
		return writeJSON(out, rows)
	}
	return writeMarkdown(out, rows)
}

func writeJSON(out io.Writer, v any) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

// measureRounds measures every row once per round, appends the sample to the row, and prints the progress on stderr. Each round starts with
// a different row, so that drift in the machine's speed does not always favor the same row.
func measureRounds(ctx context.Context, rounds int, rows []*row) error {
	debug.SetGCPercent(800) // collect garbage less often, to leave more CPU time to the nodes
	for round := range rounds {
		for i := range rows {
			r := rows[(round+i)%len(rows)]
			start := time.Now()
			s, err := r.measureOnce(ctx)
			if err != nil {
				return fmt.Errorf("measure %s: %w", r.Name, err)
			}
			r.Samples = append(r.Samples, s)
			fmt.Fprintf(os.Stderr, "round %d of %d: %s: %v (%.1fs)\n", round+1, rounds, r.Name, s, time.Since(start).Seconds())
		}
	}
	return nil
}

func (r *row) measureOnce(ctx context.Context) (sample, error) {
	e, err := newEnvironment(r.Name)
	if err != nil {
		return sample{}, err
	}
	defer e.close()
	otherLoad := trackOtherLoad()
	s, err := r.measure(ctx, e)
	s.OtherLoad = otherLoad()
	return s, err
}
