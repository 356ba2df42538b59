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

// This file adapts the agent to containers and sandboxes.

// ReapOrphans does the job of init for a program that is the first process of a container: it collects the processes that have lost
// their parent, until ctx ends. With another PID than 1, it returns at once. It leaves the agent's own children alone, but would take
// the exit status of any other. So a program that starts processes itself needs a real init instead.
func ReapOrphans(ctx context.Context) { supervisor.ReapOrphans(ctx) }

var hasAbstractSockets = sync.OnceValue(func() bool {
	if runtime.GOOS != "linux" {
		return false
	}
	trial, err := net.Listen("unix", "@trunkline-trial-"+rand.Text())
	return err == nil && trial.Close() == nil
})

// warnOfShortcomings logs at most one line, which has all that this system cannot do for the rooms' processes.
func warnOfShortcomings(log *slog.Logger, cfg ProcessConfig) {
	lost := supervisor.Shortcomings(cfg.RoomMemory > 0)
	if runtime.GOOS == "linux" && !hasAbstractSockets() {
		lost = append(lost, "there are no abstract sockets, so two agents on this machine may give one port to two rooms")
	}
	if len(lost) > 0 {
		log.Warn("the rooms' processes run with less protection on this system", "because", strings.Join(lost, ". Also, "))
	}
}
