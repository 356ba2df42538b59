//go:build e2e

package real

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file runs harmless rooms under the search for a room that crashes its backends.

// harmlessProcess is a running harmlessBackend.
type harmlessProcess struct {
	*harness.Process
	calls eventlog.Log[harness.Event] // "began", "postponed" and "unblocked"
	ticks [2]atomic.Int64             // by app
}

func (b harmlessBackend) start(t *testing.T, language, mode string) *harmlessProcess {
	b.Mode = mode
	p, attached := new(harmlessProcess), new(eventlog.Log[bool])
	onEvent := func(e harness.Event) {
		switch e.Op {
		case "attached":
			attached.Add(true)
		case "tick":
			p.ticks[e.N].Add(1)
		default:
			p.calls.Add(e)
		}
	}
	if language == "go" {
		p.Process = harness.StartRole(t, nil, "go-backend", &b, onEvent)
	} else {
		settings, _ := json.Marshal(b)
		p.Process = harness.Start(t, "js-backend", exec.Command("node", "harmless_backend.mjs", string(settings)), func(line string) {
			if e := new(harness.Event); json.Unmarshal([]byte(line), e) == nil {
				onEvent(*e)
			}
		})
	}
	if mode != "blocks" { // its load may come first
		harness.WaitNext(t, "the backend to attach", attached)
	}
	return p
}

// kill returns when the node has given up the backend.
func (p *harmlessProcess) kill(node *harness.Node, app harness.App) {
	p.Kill()
	harness.Cluster{node}.WaitAll("the backend to be gone", func(n *harness.Node) bool { return len(n.Backends(app)) == 0 })
}

func joinHarmless(t *testing.T, node *harness.Node, app harness.App, cfg sdk.ClientConfig) *harness.Client {
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "ann"})
	harness.Check(t, err)
	cfg.Addrs, cfg.Token = []string{"ws://" + node.Client}, token
	if cfg.RootCAs != nil {
		cfg.Addrs[0] = "wss://" + node.Client
	}
	return app.Connect(t, cfg)
}

func suspectOf(t *testing.T, node *harness.Node, app harness.App, room string) (handler string) {
	why, err := node.AdminAPI().ExplainRoom(t.Context(), admin.Filter{App: app.ID, Room: room})
	harness.Check(t, err)
	if why.Room.Crash != nil {
		t.Fatalf("the harmless room %s has the verdict %+v", room, why.Room.Crash)
	}
	if why.Room.Suspect == nil {
		return ""
	}
	return why.Room.Suspect.Handler
}

func forEachLanguage(t *testing.T, test func(t *testing.T, language string)) {
	for _, language := range []string{"go", "js"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			test(t, language)
		})
	}
}

// One process serves the same game for two apps, of which only the first has lost backends. TLS and a busy event loop make each
// announcement of the JavaScript backend wait.
//
// Proves rule 16.4.
func TestTracedRoomsKeepTheirTickRate(t *testing.T) {
	const rooms, players, ticks = 4, 4, 300
	t.Parallel()
	node := harness.NewServe(t)
	flags, certFile := harness.TLSFlags(t, node.IP)
	node.Args = append(node.Args, flags...)
	node.Start()
	forEachLanguage(t, func(t *testing.T, language string) {
		traced, untraced := harness.NewApp("traced"), harness.NewApp("untraced")
		backends := harmlessBackend{Tunnel: node.Tunnel, Secrets: []string{traced.Secret}, CertFile: certFile}
		for range 2 {
			backends.start(t, language, "").kill(node, traced)
		}
		backends.Secrets = append(backends.Secrets, untraced.Secret)
		backend := backends.start(t, language, "busy")
		var clients []*harness.Client
		for i := range rooms * players {
			for _, app := range []harness.App{traced, untraced} {
				clients = append(clients, joinHarmless(t, node, app, sdk.ClientConfig{Room: fmt.Sprint("match", i%rooms), RootCAs: readCertificates(certFile)}))
			}
		}
		for _, c := range clients {
			c.SendText(t, "question")
			c.Expect(t, "answer")
		}
		defer harness.RunEvery(t, time.Second/30, func(int) {
			for _, c := range clients {
				_ = c.Send([]byte("shot"))
				_ = c.SendUnreliable([]byte("position"))
			}
		})()
		backend.ticks[0].Store(0)
		backend.ticks[1].Store(0)
		harness.WaitFor(t, "the ticks of the untraced rooms", func() bool { return backend.ticks[1].Load() >= rooms*ticks })
		got, want := backend.ticks[0].Load(), backend.ticks[1].Load()
		t.Logf("the traced rooms have had %d ticks, and the others %d", got, want)
		if got < want*9/10 {
			t.Error("the traced rooms have lost over a tenth of their ticks")
		}
	})
}

// Each backend of the deploy ends as soon as it has the slow calls, or has learned that they wait.
//
// Proves rule 16.5.
func TestBadDeployPunishesNoSlowCall(t *testing.T) {
	t.Parallel()
	node := harness.NewServe(t).Start()
	forEachLanguage(t, func(t *testing.T, language string) {
		app := harness.NewApp("deploy")
		backends := harmlessBackend{Tunnel: node.Tunnel, Secrets: []string{app.Secret}, Dir: t.TempDir()}
		backend := backends.start(t, language, "slow")
		var clients []*harness.Client
		for _, room := range []string{"slow-load", "slow-message"} {
			c := joinHarmless(t, node, app, sdk.ClientConfig{Room: room})
			c.SendText(t, "question")
			clients = append(clients, c)
		}
		neighbour := joinHarmless(t, node, app, sdk.ClientConfig{Room: "neighbour"})
		for crashes, want := range []string{"began", "began", "began", "postponed", "postponed", "postponed"} {
			if crashes > 0 {
				backend = backends.start(t, language, "slow")
			}
			for range clients {
				if got := harness.WaitNext(t, "a slow call", &backend.calls); got.Op != want {
					t.Fatalf("after %d crashes, the backend reports %+v, want %s", crashes, got, want)
				}
			}
			neighbour.SendText(t, "question")
			harness.Check(t, neighbour.Flush(harness.Context(t)))
			backend.kill(node, app)
		}
		if load, message := suspectOf(t, node, app, "slow-load"), suspectOf(t, node, app, "slow-message"); load != "load" || message != "message" {
			t.Errorf("the suspects are %q and %q", load, message)
		}
		backends.start(t, language, "")
		harness.WaitFor(t, "the reason of the probation", func() bool {
			why, err := node.AdminAPI().ExplainRoom(t.Context(), admin.Filter{App: app.ID, Room: "slow-load"})
			return err == nil && why.Waiting != nil && strings.Contains(why.Waiting.Text, "waits for its try") && clients[0].Waiting() != wire.NotWaiting
		})
		for _, c := range clients {
			c.Expect(t, "answer")
			if connects := len(c.Connects.All()); connects != 1 {
				t.Errorf("a client has connected %d times", connects)
			}
		}
		harness.WaitFor(t, "the acquittals", func() bool { return suspectOf(t, node, app, "slow-load")+suspectOf(t, node, app, "slow-message") == "" })
	})
}

// Rule 16.6: `dev` refuses nothing. Without `functionTimeout`, the watchdog ends only a process whose room has blocked another.
func TestDevNamesAHandlerAndPostponesNothing(t *testing.T) {
	t.Parallel()
	node, app := harness.NewDev(t).Start(), harness.NewApp("debugger")
	backends := harmlessBackend{Tunnel: node.Tunnel, Secrets: []string{app.Secret}}
	for crashes := range 6 {
		backend := backends.start(t, "go", "slow")
		if crashes == 0 {
			joinHarmless(t, node, app, sdk.ClientConfig{Room: "slow-load"})
		}
		if got := harness.WaitNext(t, "the load", &backend.calls); got.Op != "began" {
			t.Fatalf("after %d crashes, the backend reports %+v", crashes, got)
		}
		backend.kill(node, app)
	}
	if handler := suspectOf(t, node, app, "slow-load"); handler != "load" {
		t.Errorf("the suspect is %q", handler)
	}
}

// The load blocks each new process, and two kills have started the search.
//
// Proves rule 16.6.
func TestWatchdogSparesTheFirstLoadOfASpareBackend(t *testing.T) {
	t.Parallel()
	node, app := harness.NewServe(t).Start(), harness.NewApp("spare")
	backends := harmlessBackend{Tunnel: node.Tunnel, Secrets: []string{app.Secret}}
	for range 2 {
		backends.start(t, "js", "").kill(node, app)
	}
	first := backends.start(t, "js", "blocks")
	harness.WaitFor(t, "the backend to attach", func() bool { return len(node.Backends(app)) > 0 })
	joinHarmless(t, node, app, sdk.ClientConfig{Room: "slow-load"})
	harness.WaitNext(t, "the load", &first.calls)
	spare := backends.start(t, "js", "blocks")
	for event := ""; event != "unblocked"; {
		event = harness.WaitNext(t, "the end of the load", &spare.calls).Op
	}
}

// The load is a suspect of three kills, and then blocks its process for longer than the watchdog would allow.
//
// Proves rule 16.6.
func TestWatchdogSparesARoomThatHasBlockedNoOtherBackend(t *testing.T) {
	t.Parallel()
	node, app := harness.NewServe(t, "--hold", "44s").Start(), harness.NewApp("map")
	backends := harmlessBackend{Tunnel: node.Tunnel, Secrets: []string{app.Secret}}
	var player *harness.Client
	for range 3 {
		backend := backends.start(t, "js", "slow")
		if player == nil {
			player = joinHarmless(t, node, app, sdk.ClientConfig{Room: "slow-load"})
		}
		harness.WaitNext(t, "the load", &backend.calls)
		backend.kill(node, app)
	}
	backends.start(t, "js", "blocks")
	player.SendText(t, "question")
	player.Expect(t, "answer")
}
