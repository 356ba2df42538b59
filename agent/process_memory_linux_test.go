package agent

import (
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

const testRoomMemory = 160 << 20

// exceedRoomMemory runs in a room's process.
func exceedRoomMemory() {
	const flags = syscall.MAP_ANON | syscall.MAP_PRIVATE | syscall.MAP_POPULATE
	_, _ = syscall.Mmap(-1, 0, testRoomMemory, syscall.PROT_READ|syscall.PROT_WRITE, flags)
}

// Rule processes.9: A process that exceeds `--room-memory` ends alone, and its clients learn why.
func TestRoomAboveItsMemoryEndsAloneAndSaysSo(t *testing.T) {
	app := newProcessApp(t)
	a := app.startAgent(ProcessConfig{MaxRooms: 4, RoomMemory: testRoomMemory})
	neighbour := app.join("modest", "bob")
	for _, code := range []wire.Code{wire.CodeRestart, wire.CodeRestart, wire.CodeTryLater} { // the third crash bans the room
		p := app.join("greedy", "ann")
		_, err := p.ask("allocate")
		if err == nil { // it has answered before the next measurement
			_, err = p.next()
		}
		app.expectClose(err, code, "ran out of memory")
	}
	app.expectSameProcess(neighbour)
	if !regexp.MustCompile(`has crashed.*out of memory: it used [\d.]+ MiB, and its limit is 160.0 MiB`).MatchString(a.log.String()) {
		t.Error("the log lacks the figures")
	}
}

// Proves rule processes.9.
func TestRequestGets503IfItsProcessRunsOutOfMemoryAtItsStart(t *testing.T) {
	app := newProcessApp(t)
	a := app.startAgent(ProcessConfig{MaxRooms: 4, RoomMemory: testRoomMemory})
	if _, status := app.fetch("huge"); status != http.StatusServiceUnavailable {
		t.Errorf("got status %d", status)
	}
	a.awaitLog("out of memory")
}

func TestRoomMemoryWithoutAUnitIsRefused(t *testing.T) {
	for _, limit := range []int64{-1, 512} {
		cfg := ProcessConfig{Command: []string{"sh"}, MaxRooms: 1, RoomMemory: limit}
		if _, err := New(Config{ServerURL: "ws://127.0.0.1:{port}", Process: &cfg}); err == nil || !strings.Contains(err.Error(), "512MiB") {
			t.Errorf("%d: got %v", limit, err)
		}
	}
}
