package agent

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// crashBeforeReading exits as soon as a request arrives, and leaves it unread except for its first byte.
func crashBeforeReading(port string) {
	ln, err := net.Listen("tcp", "127.0.0.1:"+port)
	for err == nil {
		var conn net.Conn
		if conn, err = ln.Accept(); err == nil {
			if n, _ := conn.Read(make([]byte, 1)); n > 0 {
				syscall.Exit(1)
			}
			conn.Close()
		}
	}
	panic(err)
}

// startCrashTest returns an agent whose room "duel" has a player, who is kept through a restart.
func startCrashTest(t *testing.T) (processApp, testAgent, player) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, RoomMemory: testRoomMemory}, func(cfg *Config) { cfg.Keep = true })
	return app, agent, app.join("duel", "ann")
}

func expectOneRestart(agent testAgent, p player) {
	agent.t.Helper()
	if r, err := p.next(); err != nil || r.PID == p.PID || agent.starts() != 2 {
		agent.t.Errorf("after %d starts, the player of process %d got %d, %v", agent.starts(), p.PID, r.PID, err)
	}
}

func TestRequestThatCrashesItsProcessIsNotRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		method, path, key, reason string
		reusesConnection          bool // the transport then repeats the request by itself, and finds the port closed
	}{
		"GET":               {method: http.MethodGet, path: "/crash", reason: "crashed"},
		"HEAD":              {method: http.MethodHead, path: "/crash"},
		"second GET":        {method: http.MethodGet, path: "/crash", reason: "crashed", reusesConnection: true},
		"second OPTIONS":    {method: http.MethodOptions, path: "/crash", reusesConnection: true},
		"second keyed POST": {method: http.MethodPost, path: "/crash", key: "k1", reusesConnection: true},
		"out of memory":     {method: http.MethodGet, path: "/allocate", reason: "out of memory"},
	} {
		t.Run(name, func(t *testing.T) {
			app, agent, ann := startCrashTest(t)
			if c.reusesConnection {
				app.fetch("duel")
			}
			req, _ := http.NewRequestWithContext(t.Context(), c.method, c.path, nil)
			if c.key != "" {
				req.Header.Set("Idempotency-Key", c.key)
			}
			response, err := sdk.FetchRoom(app.access, "duel", req)
			app.check(err)
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			// A process that is killed may keep its port for a moment, and then seems to have only dropped the connection.
			namesCause := strings.Contains(string(body), c.reason) || strings.Contains(string(body), errServerDropped.Reason)
			if response.StatusCode != http.StatusBadGateway || !namesCause {
				t.Errorf("got %d %q", response.StatusCode, body)
			}
			expectOneRestart(agent, ann)
		})
	}
}

func TestUpgradeThatCrashesItsProcessIsNotRepeated(t *testing.T) {
	t.Run("at /room/", func(t *testing.T) {
		app, agent, ann := startCrashTest(t)
		_, err := app.dial("/room/duel/crash", "bob")
		if status, _ := errors.AsType[websocket.StatusError](err); status != http.StatusBadGateway {
			t.Errorf("got %v", err)
		}
		expectOneRestart(agent, ann)
	})
	t.Run("at /agent/", func(t *testing.T) {
		app, agent, ann := startCrashTest(t)
		_, err := app.tryJoin("duel", "crasher")
		app.expectClose(err, wire.CodeRestart, "crashed")
		expectOneRestart(agent, ann)
	})
}

func TestWhatACrashedProcessHasNotReadGoesToTheNextOne(t *testing.T) {
	for name, send := range map[string]func(processApp){
		"request": func(app processApp) { app.fetch("unread") },
		"upgrade": func(app processApp) { _, _ = app.tryJoin("unread", "ann") },
	} {
		t.Run(name, func(t *testing.T) {
			app := newProcessApp(t)
			agent := app.startAgent(ProcessConfig{MaxRooms: 1})
			send(app)
			if n := agent.starts(); n != maxFailures {
				t.Errorf("it has waited for %d processes, want %d", n, maxFailures)
			}
		})
	}
}
