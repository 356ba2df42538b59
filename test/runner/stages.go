package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// run is a sequence of stages.
type run struct {
	out io.Writer
	env []string // additional variables for make

	mu   sync.Mutex
	made []string // the targets that have succeeded, and that later ones need not make again
	errs []error
}

// job is a make target in a lane.
type job struct {
	target   string
	priority []string // the command that runs make, if any
}

func runStages(stages []string, appends, secondTry bool, out io.Writer) error {
	if !appends {
		if err := os.RemoveAll(logDir()); err != nil {
			return err
		}
	}
	results, err := filepath.Abs(filepath.Join(logDir(), "results"))
	if err := errors.Join(err, os.MkdirAll(results, 0o755)); err != nil {
		return err
	}
	r := &run{out: out}
	for _, stage := range stages {
		r.runStage(stage, func(j job) error { return r.makeTarget(j, results) })
	}
	sum, err := loadResults(results)
	if err := errors.Join(append(r.errs, err)...); err != nil {
		return err
	}
	if secondTry {
		if err := sum.tryAgain(out); err != nil {
			return err
		}
	}
	return sum.report(out)
}

// runStage calls visit for each target that has not been made yet, and collects the errors.
func (r *run) runStage(stage string, visit func(job) error) {
	var lanes sync.WaitGroup
	for lane := range strings.SplitSeq(stage, "|") {
		lanes.Go(func() { r.runLane(strings.Fields(lane), visit) })
	}
	lanes.Wait()
}

func (r *run) runLane(words []string, visit func(job) error) {
	var priority []string
	if len(words) > 0 && words[0] == "nice" {
		priority, words = []string{"nice", "-n", "19"}, words[1:]
	}
	jobs := 1
	if len(words) > 0 && strings.HasPrefix(words[0], "-j") {
		jobs, _ = strconv.Atoi(words[0][2:])
		words = words[1:]
	}
	var targets sync.WaitGroup
	slots := make(chan struct{}, max(jobs, 1))
	for _, target := range words {
		slots <- struct{}{}
		targets.Go(func() {
			defer func() { <-slots }()
			if slices.Contains(r.madeTargets(), target) {
				return
			}
			err := visit(job{target, priority})
			r.mu.Lock()
			defer r.mu.Unlock()
			r.errs = append(r.errs, err)
		})
	}
	targets.Wait()
}

func (r *run) madeTargets() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.made)
}

// makeTarget records a failure of make. That is one outside of the steps, which save their own results and then succeed.
func (r *run) makeTarget(j job, results string) error {
	target := j.target
	args := slices.Concat(j.priority, []string{"make", "--silent", "--keep-going", target})
	for _, made := range r.madeTargets() {
		args = append(args, "--assume-old="+made)
	}

	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = slices.Concat(os.Environ(), r.env, []string{resultsVariable + "=" + results})
	var output bytes.Buffer
	start := time.Now()
	exit := execute(cmd, io.MultiWriter(r.out, &output))
	if state := cmd.ProcessState; state != nil {
		cpu := state.UserTime() + state.SystemTime()
		fmt.Fprintf(r.out, "== %s took %.0f s, and %.0f s of processor time\n", target, time.Since(start).Seconds(), cpu.Seconds())
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if exit == nil {
		r.made = append(r.made, target)
		return nil
	}
	var outcome result
	message := clip(strings.Split(output.String()+exit.Error(), "\n"), 30, 70)
	outcome.addFailure(failure{Step: "make", Name: target, Message: message, Command: "make " + target})
	return outcome.save(results)
}
