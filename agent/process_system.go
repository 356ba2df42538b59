package agent

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
)

// This file adapts the agent to containers and sandboxes. It reaps orphans if the agent has PID 1, and warns of the protections for the
// rooms' processes that the system lacks.

// ReapOrphans does the job of init for a program that is the first process of a container: it reaps the processes that have lost their
// parent, until ctx ends. It returns at once unless the PID is 1. It leaves the agent's own children alone, but would take the exit
// status of any other child. So a program that starts processes itself needs a real init instead.
func ReapOrphans(ctx context.Context) { supervisor.ReapOrphans(ctx) }

var hasAbstractSockets = sync.OnceValue(func() bool {
	if runtime.GOOS != "linux" {
		return false
	}
	trial, err := net.Listen("unix", "@trunkline-trial-"+rand.Text())
	return err == nil && trial.Close() == nil
})

// warnOfShortcomings logs at most one warning, which lists all protections that this system lacks for the rooms' processes.
func warnOfShortcomings(log *slog.Logger, cfg ProcessConfig) {
	lost := supervisor.Shortcomings(cfg.RoomMemory > 0)
	if runtime.GOOS == "linux" && !hasAbstractSockets() {
		lost = append(lost, "there are no abstract sockets, so two agents on this machine may give one port to two rooms")
	}
	if len(lost) > 0 {
		log.Warn("the rooms' processes run with less protection on this system", "because", strings.Join(lost, ". Also, "))
	}
}
