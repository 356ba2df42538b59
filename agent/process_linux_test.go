package agent

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule processes.1: A room has one process, which only its own clients see.
func TestFiftyJoinsOfOneRoomStartOneProcess(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 5})
	pids := make([]int, 50)
	var joins sync.WaitGroup
	for i := range pids {
		joins.Go(func() {
			p, err := app.dial([]string{"/agent/lobby", "/room/lobby"}[i%2], fmt.Sprint("user", i))
			if pids[i] = p.PID; err != nil {
				t.Error(err)
			}
		})
	}
	joins.Wait()
	if pids = slices.Compact(pids); len(pids) != 1 || agent.starts() != 1 {
		t.Errorf("%d starts, and the clients are in the processes %v", agent.starts(), pids)
	}
	agent.awaitLog(`msg=output room=lobby line="hello from the process"`)
	agent.stop()
	if <-agent.ended; isAlive(pids[0]) {
		t.Error("the process has outlived the agent")
	}
}

// Rule processes.2: An agent never exceeds `--max-rooms`, and no single user or address fills it. Creates count by address
// only if the limit is set.
func TestFiftyRoomsNeverExceedMaxRooms(t *testing.T) {
	app := newProcessApp(t)
	agents := []testAgent{app.startAgent(ProcessConfig{MaxRooms: 2}), app.startAgent(ProcessConfig{MaxRooms: 3})}
	var joins sync.WaitGroup
	var joined atomic.Int32
	for i := range 50 {
		joins.Go(func() {
			if _, err := app.tryJoin(fmt.Sprint("room", i), fmt.Sprint("user", i)); err != nil {
				app.expectClose(err, wire.CodeTryLater, "as many rooms as it may")
			} else {
				joined.Add(1)
			}
		})
	}
	joins.Wait()
	if joined.Load() != 5 || agents[0].starts() != 2 || agents[1].starts() != 3 {
		t.Errorf("%d rooms run, after %d and %d starts", joined.Load(), agents[0].starts(), agents[1].starts())
	}
	if _, err := app.dial("/room/late", "ann"); !errors.Is(err, websocket.StatusError(http.StatusServiceUnavailable)) {
		t.Errorf("an upgrade got %v", err)
	}
	if _, status := app.fetch("later"); status != http.StatusServiceUnavailable {
		t.Errorf("a request got %d", status)
	}
	if _, err := app.create("bob", ""); err == nil {
		t.Error("a create has succeeded")
	}
	if load := max(agents[0].cfg.Backend.Load(), agents[1].cfg.Backend.Load()); load <= 1 {
		t.Errorf("the load is %v after refusals", load)
	}
}

func TestRetriesDoNotTieARoomToAFullAgent(t *testing.T) {
	app := newProcessApp(t)
	app.startAgent(ProcessConfig{MaxRooms: 1})
	app.join("first", "ann")
	_, err := app.tryJoin("second", "bob")
	app.expectClose(err, wire.CodeTryLater, "")
	app.startAgent(ProcessConfig{MaxRooms: 1})
	for began := time.Now(); err != nil; time.Sleep(rejectedRoomTTL / 4) {
		if _, err = app.tryJoin("second", "bob"); time.Since(began) > testTimeout {
			t.Fatal(err)
		}
	}
}

// Rule processes.6: No room's name enters an argument, and no secret of the agent enters the environment.
func TestRoomNamesNeverEnterAnArgument(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 5, MaxRoomsPerUser: 5})
	names := []string{"--help", "$(id)", "{port}; x", "help"}
	for _, name := range names {
		p := app.join(name, "ann")
		if !regexp.MustCompile(`^\[\d{5} [0-9a-f]{16}\]$`).MatchString(fmt.Sprint(p.Args)) || !slices.Contains(p.Env, "TRUNKLINE_ROOM="+name) {
			t.Errorf("%s: the process has the arguments %q, or not that name", name, p.Args)
		}
	}
	_, err := app.tryJoin("../x", "ann")
	if app.expectClose(err, wire.CodeBadRoomID, ""); agent.starts() != len(names) {
		t.Errorf("%d starts", agent.starts())
	}
}

// Proves rule processes.1.
func TestCreateStartsAProcessWithItsData(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 3, MaxRoomsPerUser: 1})
	room, err := app.create("ann", "map=desert")
	app.check(err)
	agent.awaitLog("process listens")
	r, _ := app.fetch(room)
	if r.Data != "map=desert" || !slices.Contains(r.Env, "TRUNKLINE_ROOM_ID="+room) || !slices.Contains(r.Env, "PORT="+r.Args[0]) {
		t.Errorf("the process has the data %q, or lacks a variable", r.Data)
	}
	_, err = app.tryJoin("second", "ann")
	app.expectClose(err, wire.CodeTryLater, "too many rooms")
}

// Proves rule processes.2.
func TestIdleProcessStopsAndFreesItsPlace(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, Idle: 50 * time.Millisecond})
	first, _ := app.fetch("first")
	agent.awaitLog("stopped a room's process")
	if first.PID == 0 || isAlive(first.PID) {
		t.Errorf("process %d still runs, or never did", first.PID)
	}
	app.join("second", "ann")
}

// Rule processes.3: A process that exits, crashes or hangs disturbs no other room, and a node's crash restarts none.
func TestExitWithZeroEndsTheMatch(t *testing.T) {
	app := newProcessApp(t)
	app.startAgent(ProcessConfig{MaxRooms: 1})
	ann, bob := app.join("duel", "ann"), app.join("duel", "bob")
	_, err := app.exit(ann, 0)
	app.expectClose(err, wire.CodeNormal, "finished")
	_, err = bob.next()
	app.expectClose(err, wire.CodeNormal, "finished")
	if next := app.join("duel", "ann"); next.PID == ann.PID {
		t.Error("the next match has the same process")
	}
}

// Proves rule processes.3.
func TestCrashesRestartAndThenBanOnlyTheirRoom(t *testing.T) {
	app := newProcessApp(t)
	app.startAgent(ProcessConfig{MaxRooms: 2})
	bystander := app.join("calm", "bob")
	for _, code := range []wire.Code{wire.CodeRestart, wire.CodeRestart, wire.CodeTryLater} {
		_, err := app.exit(app.join("wild", "ann"), 1)
		app.expectClose(err, code, "")
	}
	_, err := app.tryJoin("wild", "ann")
	app.expectClose(err, wire.CodeTryLater, "keeps failing")
	app.expectSameProcess(bystander)
}

func TestKeptClientReachesTheRestartedProcess(t *testing.T) {
	app := newProcessApp(t)
	app.startAgent(ProcessConfig{MaxRooms: 1}, func(cfg *Config) { cfg.Keep = true })
	ann := app.join("lobby", "ann")
	if r, err := app.exit(ann, 1); err != nil || r.PID == ann.PID {
		t.Errorf("after a crash of %d, got %d, %v", ann.PID, r.PID, err)
	}
}

// Proves rule processes.3.
func TestHungProcessIsReplaced(t *testing.T) {
	app := newProcessApp(t)
	app.startAgent(ProcessConfig{MaxRooms: 1}, func(cfg *Config) { cfg.HangWait = time.Millisecond })
	ann := app.join("lobby", "ann")
	_, err := ann.ask("hang")
	if app.expectClose(err, wire.CodeRestart, ""); isAlive(ann.PID) {
		t.Error("the process still exists")
	}
}

func TestRequestToAHungProcessNamesTheCause(t *testing.T) {
	app := newProcessApp(t)
	app.startAgent(ProcessConfig{MaxRooms: 1}, func(cfg *Config) { cfg.HangWait = time.Millisecond })
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "/hang", nil)
	response, err := sdk.FetchRoom(app.access, "lobby", req)
	app.check(err)
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusBadGateway || !strings.Contains(string(body), "--hang-wait") {
		t.Errorf("got %d %q", response.StatusCode, body)
	}
}

// Rule processes.4: A failed start is reported with its output.
func TestFailedStartsAreReportedWithTheirOutput(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1})
	_, err := app.tryJoin("broken", "ann")
	app.expectClose(err, wire.CodeTryLater, "failed to start")
	agent.awaitLog(`failed to start" room=broken err="exit status 2" output="hello from the process\nunknown option"`)
}

// Proves rule processes.4.
func TestProcessThatNeverListensIsKilled(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StartTimeout: 100 * time.Millisecond})
	if _, status := app.fetch("deaf"); status != http.StatusServiceUnavailable {
		t.Errorf("got %d", status)
	}
	agent.awaitLog(`room=deaf err="nothing listened on port`)
}

func TestSlowStartIsNoHungHandler(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StartTimeout: 4 * time.Second})
	_, err := app.tryJoin("deaf", "ann")
	app.expectClose(err, wire.CodeTryLater, "failed to start")
	if log := agent.log.String(); strings.Contains(log, "has not returned yet") {
		t.Errorf("the start was reported as a hang:\n%s", log)
	}
}

// Rule processes.5: A stopping agent lets its matches finish, and one without a lease stops them.
func TestStoppingAgentFinishesItsMatchesAndStartsNone(t *testing.T) {
	app := newProcessApp(t)
	old := app.startAgent(ProcessConfig{MaxRooms: 100, FinishWithin: time.Hour})
	ann := app.join("running", "ann")
	old.stop()
	old.awaitLog("waiting for the running rooms")
	next := app.startAgent(ProcessConfig{MaxRooms: 5})
	var joins sync.WaitGroup
	for _, room := range []string{"a", "b"} {
		joins.Go(func() {
			if _, err := app.dial("/room/"+room, "bob"); err != nil {
				t.Error(err)
			}
		})
		joins.Go(func() {
			if _, status := app.fetch(strings.Repeat(room, 2)); status != http.StatusOK {
				t.Errorf("a request got %d", status)
			}
		})
	}
	joins.Wait()
	if late := app.join("running", "cem"); late.PID != ann.PID || old.starts() != 1 || next.starts() != 4 {
		t.Errorf("a late player is in %d, and not %d; or the agents have %d and %d starts", late.PID, ann.PID, old.starts(), next.starts())
	}
	_, err := app.exit(ann, 0)
	app.expectClose(err, wire.CodeNormal, "finished")
	<-old.ended
}

// Proves rule processes.5.
func TestMatchesEndAfterFinishWithin(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, FinishWithin: 50 * time.Millisecond})
	ann := app.join("endless", "ann")
	agent.stop()
	if <-agent.ended; isAlive(ann.PID) {
		t.Error("the process has outlived the agent")
	}
}

// Proves rule processes.5.
func TestProcessesStopWithoutALease(t *testing.T) {
	app := newProcessApp(t)
	var cut func()
	agent := app.startAgent(ProcessConfig{MaxRooms: 1}, func(cfg *Config) {
		cfg.ServerWait = 5 * time.Second // a busy machine loses the lease for shorter times
		cfg.Backend.Addrs[0], cut = app.forward(cfg.Backend.Addrs[0])
	})
	ann := app.join("lobby", "ann")
	cut()
	if agent.awaitLog("the agent has no lease"); isAlive(ann.PID) {
		t.Error("the process still runs")
	}
}
