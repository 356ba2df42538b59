package agent

import (
	"net/http"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// slowStop is longer than a room needs to start on another agent.
const slowStop = 3 * time.Second

func (app processApp) expectNextProcessAfter(pid int) {
	app.Helper()
	next, err := app.dial("/room/slow", "bob")
	if app.check(err); next.PID == pid || isAlive(pid) {
		app.Errorf("process %d serves the room while process %d still runs", next.PID, pid)
	}
}

func (app processApp) expectGoodbye(p player) {
	app.Helper()
	if last, err := p.next(); last.Data != "goodbye" {
		app.Errorf("the player got %q and %v instead of the process's last message", last.Data, err)
	}
}

func TestIdleRoomStaysUntilItsProcessHasExited(t *testing.T) {
	app := newProcessApp(t)
	first := app.startAgent(ProcessConfig{MaxRooms: 2, Idle: 50 * time.Millisecond, StopTimeout: slowStop})
	app.join("busy", "ann") // so that the other agent would get the next room
	old, _ := app.fetch("slow")
	app.startAgent(ProcessConfig{MaxRooms: 10, StopTimeout: time.Millisecond})
	first.awaitLog("line=saving")
	app.expectNextProcessAfter(old.PID)
}

func TestStoppingAgentKeepsRoomsAndClientsUntilTheProcessesHaveExited(t *testing.T) {
	for _, finishWithin := range []time.Duration{0, 50 * time.Millisecond} {
		t.Run(finishWithin.String(), func(t *testing.T) {
			app := newProcessApp(t)
			old := app.startAgent(ProcessConfig{MaxRooms: 1, StopTimeout: slowStop, FinishWithin: finishWithin})
			ann := app.join("slow", "ann")
			app.startAgent(ProcessConfig{MaxRooms: 1, StopTimeout: time.Millisecond})
			old.stop()
			app.expectGoodbye(ann)
			app.expectNextProcessAfter(ann.PID)
			_, err := ann.next()
			app.expectClose(err, wire.CodeRestart, "")
		})
	}
}

// A wait for the request would let the node move the other rooms, whose processes then have less than their StopTimeout.
func TestStoppingAgentLeavesOpenRequestsToTheirProcess(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StopTimeout: slowStop}, func(cfg *Config) { cfg.Backend.FinishWithin = 2 * testTimeout })
	status := make(chan int, 1)
	go func() {
		defer close(status)
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
		if response, err := sdk.FetchRoom(app.access, "slow", req); err == nil {
			status <- response.StatusCode
			response.Body.Close()
		}
	}()
	agent.awaitLog("waiting for SIGTERM")
	agent.stop()
	agent.awaitLog("line=saving")
	if got := <-status; got != http.StatusOK {
		t.Errorf("the request got %d", got)
	}
}

func TestKeptClientFollowsItsRoomFromAStoppingAgent(t *testing.T) {
	app := newProcessApp(t)
	keep := func(cfg *Config) { cfg.Keep = true }
	old := app.startAgent(ProcessConfig{MaxRooms: 1}, keep)
	ann := app.join("lobby", "ann")
	app.startAgent(ProcessConfig{MaxRooms: 1}, keep)
	old.stop()
	if next, err := ann.next(); err != nil || next.PID == ann.PID {
		t.Errorf("after process %d, got %d, %v", ann.PID, next.PID, err)
	}
}

func TestMoveEndsTheProcessBeforeTheNodeTakesTheRoom(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StopTimeout: 2 * testTimeout})
	ann := app.join("slow", "ann")
	for key := range agent.activeRelays.Range {
		agent.prepareMove(key.(*relay).session.Room())
	}
	if isAlive(ann.PID) {
		t.Fatal("the room may move while its process runs")
	}
	app.expectGoodbye(ann) // her connection has a deadline of testTimeout
}
