package agent

import (
	"testing"
	"time"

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

func TestMoveWaitsUntilTheProcessHasExited(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StopTimeout: slowStop})
	ann := app.join("slow", "ann")
	for key := range agent.activeRelays.Range {
		agent.prepareMove(key.(*relay).session.Room())
	}
	if isAlive(ann.PID) {
		t.Fatal("the room may move while its process runs")
	}
	app.expectGoodbye(ann)
}
