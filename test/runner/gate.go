package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const gateDir = ".build/gate"

// gate is a run that records the result of each target for a commit, and resumes from those records.
type gate struct {
	*run
	tree      checkout
	dir, logs string

	recordsMu sync.Mutex
	records   []record
}

func runGate(stages []string, out io.Writer) error {
	g, err := openGate(out)
	if err != nil {
		return err
	}
	for i, stage := range stages {
		isLast := i == len(stages)-1
		g.runStage(stage, func(j job) error { return g.visit(j, !isLast) })
	}
	if err := errors.Join(g.errs...); err != nil {
		return err
	}
	return g.report()
}

func openGate(out io.Writer) (*gate, error) {
	tree, err := readCheckout("normal")
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(gateDir, tree.commit)
	if tree.changes != "" {
		fmt.Fprintf(out, "This run reuses no results and cannot pass the gate, because of uncommitted changes:\n%s\n", tree.changes)
		dir = filepath.Join(gateDir, "uncommitted")
		if err := os.RemoveAll(dir); err != nil {
			return nil, err
		}
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	g := &gate{run: &run{out: out}, tree: tree, dir: dir, logs: filepath.Join(dir, "logs")}
	g.env = []string{logsVariable + "=" + g.logs}
	return g, os.MkdirAll(g.logs, 0o755)
}

func (g *gate) visit(j job, mayReuse bool) (err error) {
	r := loadRecord(g.recordPath(j))
	r.reused = mayReuse && r.isReusable(g.logs)
	if r.reused {
		fmt.Fprintf(g.out, "== %s has already passed on this commit\n", j.target)
	} else if r, err = g.attempt(j, r); err != nil {
		return err
	}
	g.recordsMu.Lock()
	defer g.recordsMu.Unlock()
	g.records = append(g.records, r)
	return nil
}

func (g *gate) recordPath(j job) string { return filepath.Join(g.dir, j.target+".json") }

// attempt makes a target. Its record stays unfinished if the run is interrupted, or the tree no longer matches the commit.
func (g *gate) attempt(j job, previous record) (record, error) {
	r := record{Target: j.target, Status: unfinished, EarlierFailures: previous.EarlierFailures}
	if previous.Status == failed {
		r.EarlierFailures++
	}
	if err := r.save(g.recordPath(j)); err != nil {
		return r, err
	}
	if changed, err := g.treeHasChanged(); changed || err != nil {
		return r, err
	}
	results, err := os.MkdirTemp(g.dir, "results-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(results)

	start := time.Now()
	if err := g.makeTarget(j, results); err != nil {
		return r, err
	}
	if changed, err := g.treeHasChanged(); changed || err != nil {
		return r, err
	}
	r.Ended, r.Took = time.Now(), time.Since(start)
	if r.Result, err = loadResults(results); err != nil {
		return r, err
	}
	if r.Logs, err = listLogs(g.logs, r.Result.Steps); err != nil {
		return r, err
	}
	r.Status = passed
	if len(r.Result.Failures) > 0 {
		r.Status = failed
	}
	return r, r.save(g.recordPath(j))
}

// treeHasChanged ignores untracked files, which a test in another lane may have created.
func (g *gate) treeHasChanged() (bool, error) {
	if g.tree.changes != "" {
		return false, nil // these records are never reused
	}
	now, err := readCheckout("no")
	return now != g.tree, err
}

// report prints the failures and totals of all targets, including reused ones, then each target's record, and the verdict.
func (g *gate) report() error {
	var sum result
	for _, r := range g.records {
		sum.add(r.Result)
	}
	testErr := sum.report(g.out)
	fmt.Fprintln(g.out)
	for _, r := range g.records {
		fmt.Fprintln(g.out, r)
	}
	fmt.Fprintf(g.out, "\nThe logs are in %s\n", g.logs)

	var reason string
	switch {
	case g.tree.changes != "":
		reason = "the tree has uncommitted changes"
	case slices.ContainsFunc(g.records, func(r record) bool { return r.Status == unfinished }):
		reason = "the tree changed during the run. Restore it and run the gate again"
	case testErr != nil:
		reason = "run it again to retry the failed steps"
	default:
		fmt.Fprintf(g.out, "The gate has passed on %s.\n", g.tree.commit)
		return nil
	}
	fmt.Fprintf(g.out, "The gate has not passed on %s: %s.\n", g.tree.commit, reason)
	return errFailed
}
