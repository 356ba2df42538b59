package agent

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

func (app processApp) createAsServer(data string) (string, error) {
	api := sdk.API{URL: app.access.URL, App: wire.AppIDOf(string(app.access.Secret)).String()}
	return api.Create(app.Context(), string(app.access.Secret), []byte(data))
}

// expectRefusal checks the error of a create, and returns its Retry-After.
func (app processApp) expectRefusal(err error, code, text string) time.Duration {
	app.Helper()
	refusal, ok := errors.AsType[*sdk.APIError](err)
	if !ok || refusal.Status != http.StatusServiceUnavailable || refusal.Code != code || !strings.Contains(refusal.Message, text) {
		app.Fatalf("got %#v, %v; want 503 %s with %q", refusal, err, code, text)
	}
	return refusal.RetryAfter
}

// Proves rule processes.2.
func TestServersConcurrentCreatesFillAllAgentsAndKeepTheirData(t *testing.T) {
	app := newProcessApp(t)
	for range 4 {
		app.startAgent(ProcessConfig{MaxRooms: 2, StartsPerMinute: 1})
	}
	var creates sync.WaitGroup
	for i := range 8 {
		creates.Go(func() {
			data := fmt.Sprint("map=", i)
			room, err := app.createAsServer(data)
			if err != nil {
				t.Error(err)
			} else if r, _ := app.fetch(room); r.Data != data {
				t.Errorf("the process of %s has the data %q", data, r.Data)
			}
		})
	}
	creates.Wait()
	_, err := app.createAsServer("")
	app.expectRefusal(err, "agents_full", "--max-rooms)")
}

func TestCreatedRoomKeepsItsDataThroughACrashWithoutClients(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, Idle: time.Hour})
	room, err := app.createAsServer("map=desert")
	app.check(err)
	first, _ := app.fetch(room)
	if first.PID == 0 {
		t.Fatal("no process has answered")
	}
	app.check(syscall.Kill(first.PID, syscall.SIGKILL))
	agent.awaitLog("has crashed")
	if next := app.join(room, "ann"); next.Data != "map=desert" || next.PID == first.PID {
		t.Errorf("process %d has the data %q", next.PID, next.Data)
	}
}

func TestCreateFindsTheOnlyAgentThatTakesIt(t *testing.T) {
	app := newProcessApp(t)
	for range 5 { // placement prefers these, which have the most space
		app.startAgent(ProcessConfig{MaxRooms: 100, MaxRoomsPerUser: 1})
		_, err := app.create("server", "") // a user of that name is not the app's server
		app.check(err)
	}
	_, err := app.create("server", "")
	app.expectRefusal(err, "user_room_limit", "--max-rooms-per-user")
	app.startAgent(ProcessConfig{MaxRooms: 2})
	app.join("lobby", "ann")
	_, err = app.create("server", "")
	app.check(err)
}

func TestUserAtTheLimitIsNoDemandAtAFullAgent(t *testing.T) {
	app := newProcessApp(t)
	full := app.startAgent(ProcessConfig{MaxRooms: 1})
	app.join("first", "bob")
	app.startAgent(ProcessConfig{MaxRooms: 5, MaxRoomsPerUser: 1})
	app.join("second", "ann")
	_, err := app.create("ann", "")
	app.expectRefusal(err, "user_room_limit", "--max-rooms-per-user")
	if load := full.servers.(*perRoom).limits.load(); int(load*1000) != wire.LoadNoPlace {
		t.Errorf("the full agent reports the load %v, want just below 1", load)
	}
}

func TestRefusedCreateLearnsWhenToTryAgain(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 5, StartsPerMinute: 1, FinishWithin: time.Hour})
	room, err := app.create("ann", "")
	app.check(err)
	_, err = app.create("ann", "")
	if wait := app.expectRefusal(err, "start_rate_limit", "--starts-per-minute"); wait < time.Minute {
		t.Errorf("Retry-After is %v", wait)
	}
	response, err := http.Get(app.access.URL + "/room/next?token=" + app.token("ann"))
	app.check(err)
	defer response.Body.Close()
	if wait := response.Header.Get("Retry-After"); response.StatusCode != http.StatusServiceUnavailable || wait != "60" {
		t.Errorf("a request got %d, with Retry-After %q", response.StatusCode, wait)
	}
	ann := app.join(room, "ann")
	agent.stop()
	agent.awaitLog("waiting for the running rooms")
	_, err = app.create("bob", "")
	app.expectRefusal(err, "agent_stopping", "stopping")
	_, _ = app.exit(ann, 0)
}
