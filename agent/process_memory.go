package agent

import (
	"errors"
	"runtime"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file validates --room-memory, and gives clients a close reason that says when their room's process ran out of memory. The
// process's supervisor.Tree measures the memory, and enforces the limit.

// minRoomMemory is the smallest valid --room-memory. No server runs in less, so a smaller value must lack its unit.
const minRoomMemory = 1 << 20

var (
	// errOutOfMemory tells the clients of a process that ran out of memory to reconnect. It replaces errServerRestarted.
	errOutOfMemory = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The room's process ran out of memory; reconnect"}
	// errStaysOutOfMemory tells clients to try again later. It replaces errStartFailed and errKeepsFailing if the room's process ran out
	// of memory.
	errStaysOutOfMemory = &sdk.CloseError{Code: wire.CodeTryLater, Reason: "The room's process ran out of memory; try again later"}
)

func checkRoomMemory(limit int64) error {
	switch {
	case limit == 0:
		return nil
	case limit < minRoomMemory:
		return errors.New("invalid --room-memory: must be at least 1MiB; give the size a unit, as in 512MiB")
	case runtime.GOOS != "linux":
		return errors.New("--room-memory works only on Linux, where the agent can measure memory; remove it")
	case !supervisor.CanMeasure():
		return errors.New("--room-memory needs /proc to measure memory; mount it for the agent's PID namespace, or remove the flag")
	}
	return nil
}

// markOutOfMemory flags the process that has just ended as out of memory, so that its clients' close reason names that cause, also if
// the process restarts. It does nothing if the process never got ready.
func (m *match) markOutOfMemory() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listening != nil {
		m.listening.isOutOfMemory.Store(true)
	}
}

// restartReason returns the close error for a client whose connection to s has broken: errOutOfMemory if the process ran out of memory,
// and otherwise errServerRestarted.
func (s *upstream) restartReason() *sdk.CloseError {
	if s.isOutOfMemory.Load() {
		return errOutOfMemory
	}
	return errServerRestarted
}
