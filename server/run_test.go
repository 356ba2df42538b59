package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
)

var errExpired = fmt.Errorf("table: %w", cluster.ErrLeaseOver)

// A node that was asked to stop must not restart, even if its lease expires during the shutdown.
func TestStoppedNodeDoesNotRestart(t *testing.T) {
	w, runs := runner{log: discardLog}, 0
	err := w.restartLoop(t.Context(), func() (bool, error) {
		runs++
		return true, errExpired
	})
	if runs != 1 || !errors.Is(err, cluster.ErrLeaseOver) {
		t.Errorf("%d runs, %v", runs, err)
	}
}

// The first restart is immediate, so that a node rejoins quickly after a network partition.
func TestRestartsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runner{log: discardLog}
		broken := errors.New("the disk is full")
		lengths := []time.Duration{0, 0, 0, 30 * time.Second, 0, 0, 0, 0, 0, 0, 0, 0, 0}
		want := []time.Duration{0, 1, 2, 0, 0, 1, 2, 4, 8, 16, 30, 30}
		var waited []time.Duration
		var ended time.Time
		err := w.restartLoop(t.Context(), func() (bool, error) {
			if !ended.IsZero() {
				waited = append(waited, time.Since(ended)/time.Second)
			}
			run := len(waited)
			time.Sleep(lengths[run])
			ended = time.Now()
			if run == len(want) {
				return false, broken
			}
			return false, errExpired
		})
		if !errors.Is(err, broken) || fmt.Sprint(waited) != fmt.Sprint(want) {
			t.Errorf("waited %v, want %v, then %v", waited, want, err)
		}
	})
}

func TestSignalDuringBackoffStopsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals := make(chan os.Signal, 1)
		w, runs := runner{log: discardLog, proc: Process{Stop: signals}}, 0
		err := w.restartLoop(t.Context(), func() (bool, error) {
			if runs++; runs == 3 {
				signals <- syscall.SIGTERM
			}
			return false, errExpired
		})
		if err != nil || runs != 3 {
			t.Errorf("%d runs, %v", runs, err)
		}
	})
}

// Rule 42.1: A node does not restart while a part still runs, and gives up a shutdown that hangs.
func TestNodeDoesNotRestartBesideItsRemains(t *testing.T) {
	for _, stuck := range []error{errStuck, cluster.ErrStuck} {
		w, runs := runner{log: discardLog}, 0
		err := w.restartLoop(t.Context(), func() (bool, error) {
			runs++
			return runs > 1, errors.Join(errExpired, stuck)
		})
		if runs != 1 || !errors.Is(err, stuck) {
			t.Errorf("%d runs, %v", runs, err)
		}
	}
}

// Proves rule 42.1.
func TestShutdownThatHangsIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runner{log: discardLog, cfg: loopbackConfig()}
		disk := make(chan struct{})
		defer close(disk)
		began := time.Now()
		_, err := w.shutdownOrForce(t.Context(), func(context.Context) error { <-disk; return nil })
		if took := time.Since(began); !errors.Is(err, errStuck) || took != 30*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// An operator's signal may arrive while a node stops because its lease has ended.
func TestSignalDuringARestartStopsTheNode(t *testing.T) {
	signals := make(chan os.Signal)
	n, err := newNode(t.Context(), runner{cfg: loopbackConfig(), log: discardLog, proc: Process{Stop: signals}})
	if err != nil {
		t.Fatal(err)
	}
	n.components.start(t.Context(), "slow", func(ctx context.Context) error {
		<-ctx.Done()
		signals <- syscall.SIGTERM
		return nil
	})
	n.components.failed <- errExpired
	if stopRequested, err := n.runOnce(t.Context()); !stopRequested {
		t.Errorf("the node would restart after %v", err)
	}
}
