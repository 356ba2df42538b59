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
	out     io.Writer
	results string // a folder

	mu   sync.Mutex
	made []string // the targets that have succeeded, and that later ones need not make again
	errs []error
}

func runStages(stages []string, appends, secondTry bool, out io.Writer) error {
	if !appends {
		if err := os.RemoveAll(logDir); err != nil {
			return err
		}
	}
	results, err := filepath.Abs(filepath.Join(logDir, "results"))
	if err := errors.Join(err, os.MkdirAll(results, 0o755)); err != nil {
		return err
	}
	r := &run{out: out, results: results}
	for _, stage := range stages {
		var lanes sync.WaitGroup
		for lane := range strings.SplitSeq(stage, "|") {
			lanes.Go(func() { r.runLane(strings.Fields(lane)) })
		}
		lanes.Wait()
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

func (r *run) runLane(words []string) {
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
			r.makeTarget(target, priority)
			<-slots
		})
	}
	targets.Wait()
}

// makeTarget records a failure of make. That is one outside of the steps, which save their own results and then succeed.
func (r *run) makeTarget(target string, priority []string) {
	args := slices.Concat(priority, []string{"make", "--silent", "--keep-going", target})
	r.mu.Lock()
	for _, made := range r.made {
		args = append(args, "--assume-old="+made)
	}
	r.mu.Unlock()

	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), resultsVariable+"="+r.results)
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
		return
	}
	var failed result
	message := clip(strings.Split(output.String()+exit.Error(), "\n"), 30, 70)
	failed.addFailure(failure{Step: "make", Name: target, Message: message, Command: "make " + target})
	r.errs = append(r.errs, failed.save(r.results))
}
