package agent

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const provenBroken = "has started on another agent, so this one takes no new rooms"

// startBroken adds an agent that runs script. It has the most places, so it gets the next room.
func (app processApp) startBroken(script string) testAgent {
	app.Helper()
	return app.startAgent(ProcessConfig{MaxRooms: 1000, StartTimeout: 500 * time.Millisecond}, func(cfg *Config) {
		cfg.Process.Command = []string{"sh", "-c", script}
		cfg.Backend.Version = "2"
	})
}

// startHealthy adds an agent that runs one room.
func (app processApp) startHealthy(maxRooms int) testAgent {
	app.Helper()
	agent := app.startAgent(ProcessConfig{MaxRooms: maxRooms})
	app.join("first", "first")
	return agent
}

// Rule processes.8: A room whose process cannot start starts on another agent while its clients wait, and the broken agent then takes
// no rooms.
func TestFirstClientsFollowARoomThatCannotStart(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		enter  func(app processApp) (report, error)
	}{
		"an upgrade, and an exit": {"exit 3", func(app processApp) (report, error) {
			p, err := app.dial("/room/Café", "ann")
			return p.report, err
		}},
		"a plain client, and status 0": {"exit 0", func(app processApp) (report, error) {
			p, err := app.tryJoin("Café", "ann")
			return p.report, err
		}},
		"a request with a body, and no port": {"sleep 60", func(app processApp) (r report, err error) {
			req, _ := http.NewRequestWithContext(app.Context(), http.MethodPut, "/", strings.NewReader("move"))
			response, err := sdk.FetchRoom(app.access, "Café", req)
			if err != nil {
				return r, err
			}
			defer response.Body.Close()
			return r, json.NewDecoder(response.Body).Decode(&r)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			app := newProcessApp(t)
			app.startHealthy(5)
			broken := app.startBroken(c.script)
			r, err := c.enter(app)
			if err != nil || !slices.Contains(r.Env, "TRUNKLINE_ROOM=Café") {
				t.Fatalf("process %d lacks the room's name, or the client got %v", r.PID, err)
			}
			broken.awaitLog(provenBroken)
		})
	}
}

// Proves rule processes.8.
func TestCreatedRoomTakesItsBodyToTheNextAgent(t *testing.T) {
	app := newProcessApp(t)
	app.startHealthy(5)
	broken := app.startBroken("exit 3")
	body := strings.Repeat("map=desert\n", 60_000)
	room, err := app.create("ann", body)
	app.check(err)
	broken.awaitLog(provenBroken) // without any client
	if r, _ := app.fetch(room); r.Data != body {
		t.Errorf("the process has %d bytes of %d", len(r.Data), len(body))
	}
}

func TestRoomThatFailsEverywhereBlamesNoAgent(t *testing.T) {
	app := newProcessApp(t)
	agents := []testAgent{app.startAgent(ProcessConfig{MaxRooms: 5}), app.startAgent(ProcessConfig{MaxRooms: 5})}
	_, err := app.tryJoin("broken", "ann")
	app.expectClose(err, wire.CodeTryLater, "failed to start")
	for i, agent := range agents {
		if agent.starts() != 1 || agent.servers.(*perRoom).build.isPaused() {
			t.Errorf("agent %d has had %d starts, or takes no rooms", i, agent.starts())
		}
	}
}

func TestRoomStaysWithItsErrorIfTheOtherAgentsAreFull(t *testing.T) {
	app := newProcessApp(t)
	app.startHealthy(1)
	broken := app.startBroken("exit 3")
	_, err := app.tryJoin("second", "ann")
	app.expectClose(err, wire.CodeTryLater, "failed to start")
	if broken.servers.(*perRoom).build.isPaused() {
		t.Error("the agent takes no rooms, although nothing has shown that it is at fault")
	}
}

// Proves rule processes.8.
func TestRoomPassesSeveralBrokenAgents(t *testing.T) {
	app := newProcessApp(t)
	for range 4 {
		app.startBroken("exit 3")
	}
	app.startAgent(ProcessConfig{MaxRooms: 5})
	for i := range 3 {
		if _, err := app.dial(fmt.Sprint("/room/r", i), "ann"); err != nil {
			t.Error(err)
		}
	}
}
