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
)

// row is one benchmark configuration and its results. It becomes one line of the report.
type row struct {
	Name    string   `json:"name"`
	Samples []sample `json:"rounds"`

	measure func(context.Context, *environment) (sample, error)
	against *row // the same configuration with the --against binary, or nil
}

type measureFunc func(context.Context, *target) (sample, error)

// targetRow returns a row that measures the target which start sets up.
func targetRow(name string, measure measureFunc, start func(context.Context, *environment) (*target, error)) *row {
	return &row{Name: name, measure: func(ctx context.Context, e *environment) (sample, error) {
		t, err := start(ctx, e)
		if err != nil {
			return sample{}, err
		}
		return measure(ctx, t)
	}}
}

// nodeRows returns a row for each combination of cluster size and binary. measure receives the running cluster.
func (f *commonFlags) nodeRows(label string, measure func(context.Context, *environment, *server) (sample, error)) []*row {
	newRow := func(name, binary string, nodes int) *row {
		if nodes > 1 {
			name += fmt.Sprintf(", %d nodes", nodes)
		}
		return &row{Name: name + ", " + label, measure: func(ctx context.Context, e *environment) (sample, error) {
			s, err := e.startCluster(ctx, binary, nodes, f.Disk)
			if err != nil {
				return sample{}, err
			}
			return measure(ctx, e, s)
		}}
	}
	sizes := []int{1}
	if f.Nodes > 1 {
		sizes = append(sizes, int(f.Nodes))
	}
	var rows []*row
	for _, nodes := range sizes {
		r := newRow("trunkline", binaryPath(f.Binary), nodes)
		rows = append(rows, r)
		if f.Against != "" {
			r.against = newRow("against", f.Against, nodes)
			rows = append(rows, r.against)
		}
	}
	return rows
}

func (f *commonFlags) appRows(tr transport, backend backendCommand, measure measureFunc) []*row {
	return f.nodeRows(tr.name, func(ctx context.Context, e *environment, s *server) (sample, error) {
		t, err := e.startApp(ctx, s, tr, backend)
		if err != nil {
			return sample{}, err
		}
		return measure(ctx, t)
	})
}

// binaryPath applies the default of --binary.
func binaryPath(flag string) string {
	self, _ := os.Executable() // on failure, the binary is looked up in PATH
	return cmp.Or(flag, filepath.Join(filepath.Dir(self), "trunkline"))
}

// run measures all rows and writes the report. Each round starts with a different row, so that drift in the machine's speed
// does not always favor the same row.
func (f *commonFlags) run(ctx context.Context, out io.Writer, rows []*row) error {
	debug.SetGCPercent(800) // collect garbage less often, to leave more CPU time to the nodes
	for round := range int(f.Rounds) {
		for i := range rows {
			r := rows[(round+i)%len(rows)]
			s, err := r.measureOnce(ctx)
			if err != nil {
				return fmt.Errorf("measure %s: %w", r.Name, err)
			}
			r.Samples = append(r.Samples, s)
			fmt.Fprintf(os.Stderr, "round %d of %d: %s: %v\n", round+1, f.Rounds, r.Name, s)
		}
	}
	if f.JSON {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(rows)
	}
	return writeMarkdown(out, rows)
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
