//go:build e2e

package real

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// alarmBackend counts each room's alarms, and emits "fired" with the Unix milliseconds in N. A message or ?at= sets the alarm.
type alarmBackend struct {
	Tunnels      []string
	Secret, Dir  string
	ReleaseAfter time.Duration
}

func setAlarm(r *sdk.Room, millis string) error {
	at, _ := strconv.ParseInt(millis, 10, 64)
	return r.SetAlarm(time.UnixMilli(at))
}

func (b *alarmBackend) Run() error {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: b.Tunnels, Plain: true, Secret: sdk.Secret(b.Secret), Store: store.Dir(b.Dir), ReleaseAfter: b.ReleaseAfter,
		OnAttached: func(string) { harness.Emit(harness.Event{Op: "attached"}) },
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data, _ = strconv.Atoi(string(r.Saved()))
			return nil
		},
		Message: func(r *sdk.Room, s *sdk.Session, data []byte) {
			if setAlarm(r, string(data)) == nil {
				s.Send(data)
			}
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			var err error
			if query := req.URL.Query(); query.Has("at") {
				err = setAlarm(r, query.Get("at"))
			} else if query.Has("delete") {
				err = r.Delete()
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusConflict)
			}
			fmt.Fprint(w, r.Data)
		},
		Alarm: func(r *sdk.Room, _ sdk.AlarmInfo) error {
			r.Data = r.Data.(int) + 1
			harness.Emit(harness.Event{Op: "fired", Room: r.ID().String(), N: int(time.Now().UnixMilli())})
			return nil
		},
		Save: func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data), nil },
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

// The values of ReleaseAfter.
const soon, never = 200 * time.Millisecond, time.Hour

var backendSDKs = []string{"go", "js"}

// alarmApp is an app whose backends have one SDK, and share a store.
type alarmApp struct {
	harness.App
	t               testing.TB
	nodes           harness.Cluster
	sdk, dir, token string
	fired           eventlog.Log[harness.Event]
	backends        []*harness.Process
}

func newAlarmApp(t testing.TB, nodes harness.Cluster, sdk string) *alarmApp {
	app := harness.NewApp("alarms")
	return &alarmApp{App: app, t: t, nodes: nodes, sdk: sdk, dir: t.TempDir(), token: serverToken(app)}
}

// serverToken may open many more new rooms in a second than a player's token.
func serverToken(app harness.App) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
	claims := fmt.Appendf(nil, `{"sub":"ann","aud":%q,"iat":%d,"exp":%d,"server":true}`, app.ID, now, now+3600)
	signed := encode([]byte(`{"alg":"EdDSA","typ":"JWT"}`)) + "." + encode(claims)
	return signed + "." + encode(ed25519.Sign(wire.TokenKeyOf(app.Secret), []byte(signed)))
}

func (a *alarmApp) startBackend(releaseAfter time.Duration) (p *harness.Process) {
	var attached eventlog.Log[bool]
	onEvent := func(e harness.Event) {
		if e.Op == "fired" {
			a.fired.Add(e)
		} else {
			attached.Add(true)
		}
	}
	if tunnels := a.nodes.TunnelAddrs(); a.sdk == "go" {
		p = harness.StartRole(a.t, nil, "go-backend", &alarmBackend{tunnels, a.Secret, a.dir, releaseAfter}, onEvent)
	} else {
		cmd := exec.Command("node", "alarm_backend.mjs", strings.Join(tunnels, ","), a.Secret, a.dir, fmt.Sprint(releaseAfter.Milliseconds()))
		p = harness.Start(a.t, "js-backend", cmd, func(line string) {
			if e := new(harness.Event); json.Unmarshal([]byte(line), e) == nil {
				onEvent(*e)
			}
		})
	}
	harness.WaitNext(a.t, "the backend to attach", &attached)
	a.nodes.WaitAll("the app's key", func(n *harness.Node) bool { return len(n.Backends(a.App)) > 0 })
	a.backends = append(a.backends, p)
	return p
}

// post returns the room's count. It waits while the node limits the rate of new rooms.
func (a *alarmApp) post(room wire.RoomID, query string) string {
	node, header := a.nodes[int(room)%len(a.nodes)], http.Header{"Authorization": {"Bearer " + a.token}}
	var status int
	var body string
	harness.Poll(harness.Timeout, func() bool {
		status, body = node.Do(http.MethodPost, fmt.Sprintf("http://%s/room/%s?%s", node.Client, room, query), header, "")
		return status != http.StatusTooManyRequests
	})
	if status != http.StatusOK {
		a.t.Errorf("room %s, %q: %d %s", room, query, status, body)
	}
	return body
}

func (a *alarmApp) setAlarm(room wire.RoomID, at time.Time) time.Time {
	a.post(room, fmt.Sprint("at=", at.UnixMilli()))
	return time.UnixMilli(at.UnixMilli())
}

// rooms returns the status of each room that has a row or a reminder.
func (a *alarmApp) rooms() map[string]string {
	time.Sleep(75 * time.Millisecond) // slows the polling, because many tests do it at once
	all := map[string]string{}
	for _, filter := range []string{"", "&status=resting", ""} { // a room may change lists meanwhile
		var list admin.RoomList
		_, body := a.nodes[0].Do(http.MethodGet, "http://"+a.nodes[0].Admin+"/v1/rooms?app="+a.ID+filter, nil, "")
		harness.Check(a.t, json.Unmarshal([]byte(body), &list))
		for _, r := range list.Rooms {
			all[r.Room] = r.Status
		}
	}
	return all
}

func (a *alarmApp) status(room wire.RoomID) string { return a.rooms()[room.String()] }

// rest sets an alarm, and waits until the room is released. A room stays loaded near its alarm, so a slow machine needs a later one.
func (a *alarmApp) rest(room wire.RoomID) time.Time {
	for delay := 5 * time.Second; delay < harness.Timeout; delay *= 2 {
		at := a.setAlarm(room, time.Now().Add(delay))
		if harness.Poll(time.Until(at)-3*time.Second, func() bool { return a.status(room) == "resting" }) {
			return at
		}
	}
	a.t.Fatalf("room %s is not released", room)
	return time.Time{}
}

// expectFired waits for one alarm of each room, and returns how late they were.
func (a *alarmApp) expectFired(due map[wire.RoomID]time.Time) (lateness []time.Duration) {
	seen := map[wire.RoomID]bool{}
	for range len(due) {
		e := harness.WaitNext(a.t, "an alarm", &a.fired)
		room, _ := wire.ParseRoomID(e.Room)
		at, isSet := due[room]
		late := time.UnixMilli(int64(e.N)).Sub(at)
		if !isSet || seen[room] || late < 0 {
			a.t.Fatalf("room %s has fired %v after its time; alarm set: %v, fired before: %v", room, late, isSet, seen[room])
		}
		seen[room], lateness = true, append(lateness, late)
	}
	return lateness
}

// expectStoredOnce waits until the cluster has forgotten the rooms, ends the backends, and reads the store.
func (a *alarmApp) expectStoredOnce(due map[wire.RoomID]time.Time) {
	harness.Retry(a.t, harness.Timeout, func() error {
		if rooms := a.rooms(); len(rooms) > 0 {
			return fmt.Errorf("these rooms remain: %v", rooms)
		}
		return nil
	})
	for _, p := range a.backends {
		p.Kill()
	}
	for room := range due {
		if state := a.stored(room); string(state.Content) != "1" || state.Alarm.Time != 0 {
			a.t.Errorf("room %s has the count %q and the alarm %v, want 1 and none", room, state.Content, state.Alarm)
		}
	}
}

func (a *alarmApp) stored(room wire.RoomID) store.State {
	_, state, err := store.Open(a.t.Context(), store.Dir(a.dir), room, wire.Epoch(math.MaxUint64))
	harness.Check(a.t, err)
	return state
}
