// Package sdktest runs a backend's handlers against a real node inside a test. A test joins players, sends messages and HTTP requests,
// drops connections, runs ticks, crashes the backend and makes alarms due. Each step waits for its effect, and ends the test if that
// does not come. A test that fails prints what each player has received. README.md has an example.
//
// Call all methods from the test's goroutine. Tests may run in parallel, because each has its own app and store. The package uses real
// sockets and the real clock, so it does not work inside testing/synctest.
//
// The first test starts a node inside the process, whose goroutines run until the process ends. All others end with their test. The
// package links the whole node, so import it only in tests.
package sdktest

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/internal/network/rawurl"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const defaultTimeout = 3 * time.Second

// Config describes a test for [StartWith]: the backend's handlers and options, the timeout of each wait, and how failures and ticks work.
type Config struct {
	// Handlers returns the handlers of each backend, and is called again after each crash. Pass its argument to [sdk.FetchRoom] to reach
	// the test's other rooms. [sdk.Room.Fetch] does not need it.
	Handlers func(access sdk.FetchConfig) sdk.Handlers
	// Backend has options such as SaveEvery. The kit overwrites Secret, Addrs, FixedAddrs, Plain, Grace and StayAtNode. If the handlers
	// have Save, the default Store is in memory.
	Backend sdk.BackendConfig
	// Timeout is the time after which each wait fails. The default is 3 seconds.
	Timeout time.Duration
	// AllowFailures lets the test go on after a handler has failed. See [App.Failures].
	AllowFailures bool
	// ManualTicks makes the functions of [sdk.Room.Every] run only in [App.Tick].
	ManualTicks bool
}

// App is a test's app with one backend, which runs until the test ends. Its methods join players, send requests and crash the backend.
type App struct {
	// Access has the node's URL and the app's secret.
	Access sdk.FetchConfig

	t       testing.TB
	cfg     Config
	node    ports
	journal *journal
	markers *markers
	memory  membucket.Bucket // the default store
	written writtenRooms
	regions playerRegions
	posts   postLog

	// Only the test's goroutine uses these.
	backends []*backend // the last one runs, and the others have crashed
	players  []*Player
}

// Start runs the handlers as the backend of a new app. If they have Save, the rooms are stored in memory.
func Start(t testing.TB, handlers sdk.Handlers) *App {
	t.Helper()
	return StartWith(t, Config{Handlers: func(sdk.FetchConfig) sdk.Handlers { return handlers }})
}

// StartWith runs a backend of a new app until the test ends, like [Start] but with options. It waits until the backend is attached.
func StartWith(t testing.TB, cfg Config) *App {
	t.Helper()
	if cfg.Handlers == nil {
		t.Fatal("sdktest: Config.Handlers is nil; set it, or call Start")
	}
	if cfg.Timeout < 0 {
		t.Fatalf("sdktest: Config.Timeout must not be negative, got %v", cfg.Timeout)
	}

	node, err := sharedNode()
	if err != nil {
		t.Fatalf("sdktest: start a node: %v", err)
	}

	a := &App{t: t, cfg: cfg, node: node, markers: newMarkers()}
	a.journal = newJournal(t, cmp.Or(cfg.Timeout, defaultTimeout), cfg.AllowFailures)
	client := &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	a.Access = sdk.FetchConfig{URL: "http://" + node.Client[0], Secret: sdk.Secret(rand.Text()), HTTPClient: client}

	t.Cleanup(a.close)
	a.startBackend()
	return a
}

// Join connects and returns a player whose ID and name are user, and waits for Handlers.Join. A refusal ends the test.
func (a *App) Join(room, user string) *Player {
	a.t.Helper()
	p, err := a.TryJoin(room, sdk.UserToken{User: user, Name: user})
	a.check("join room "+room, err)
	return p
}

// JoinFrom is like [App.Join], but the handlers see region as the player's [sdk.Info.Region], as if its node were there. Other players
// are in the region "local".
func (a *App) JoinFrom(region, room, user string) *Player {
	a.t.Helper()
	a.check("join room "+room, wire.CheckRegion(region))
	p, err := a.join(room, sdk.UserToken{User: user, Name: user}, region)
	a.check("join room "+room, err)
	return p
}

// TryJoin connects a player like [App.Join], but takes the claims of a token, and returns a refusal as a [*sdk.CloseError].
func (a *App) TryJoin(room string, user sdk.UserToken) (*Player, error) {
	a.t.Helper()
	return a.join(room, user, "")
}

func (a *App) join(room string, user sdk.UserToken, region string) (*Player, error) {
	a.t.Helper()
	p, err := newPlayer(a, room, user, region)
	a.check("join room "+room, err)
	a.players = append(a.players, p)
	return p, p.connect()
}

// Create creates a room as a user, and returns its ID. Handlers.NewRoom gets the data.
func (a *App) Create(user string, data []byte) (room string) {
	a.t.Helper()
	api := sdk.API{URL: a.Access.URL, App: a.id(), HTTPClient: a.Access.HTTPClient}
	token := a.token(sdk.UserToken{User: user, Name: user})
	a.journal.await("a new room", func() (err error) {
		room, err = api.Create(a.t.Context(), token, data)
		return err
	})
	return room
}

// Request sends an HTTP request to a room as a user, or as the app's server if user is empty, and waits for the response. Of req.URL, only
// the path and the query count, so req may come from httptest.NewRequest. The response's body is closed when the test ends.
func (a *App) Request(room, user string, req *http.Request) (resp *http.Response) {
	a.t.Helper()
	send := func() (*http.Response, error) { return sdk.FetchRoom(a.Access, room, req) }
	if user != "" {
		out := a.addressAsUser(room, user, req)
		send = func() (*http.Response, error) { return a.Access.HTTPClient.Do(out) }
	}
	a.journal.await(fmt.Sprintf("the response to %s %q", req.Method, req.URL.Path), func() (err error) {
		resp, err = send()
		return err
	})
	a.t.Cleanup(func() { resp.Body.Close() })
	return resp
}

func (a *App) addressAsUser(room, user string, req *http.Request) *http.Request {
	a.t.Helper()
	path := strings.TrimPrefix(rawurl.EscapedPath(req.URL), "/")
	target, err := url.Parse(a.Access.URL + "/room/" + url.PathEscape(room) + "/" + path)
	a.check("address a request", err)
	target.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&token="+a.token(sdk.UserToken{User: user, Name: user}), "&")

	out := req.Clone(req.Context())
	out.URL = target
	out.Host = ""
	out.RequestURI = ""
	return out
}

// Do runs f between two handlers of a room, which is loaded if necessary, and then commits the room. f runs on the test's goroutine, so
// it may call t.Fatal.
func (a *App) Do(room string, f func(r *sdk.Room)) {
	a.t.Helper()
	visit := a.backend().newVisit()
	defer visit.end()

	var answered bool
	var failure error
	go func() {
		err := visit.request(a.t.Context(), a.Access, room)
		a.journal.update(func() { answered, failure = true, err })
	}()

	what := fmt.Sprintf("a function to run in room %q", room)
	a.journal.until(what, func() bool { return visit.room != nil || answered })
	if visit.room != nil {
		f(visit.room)
	}

	visit.end()
	a.journal.until(what, func() bool { return answered })
	a.check(fmt.Sprintf("run a function in room %q", room), failure)
}

// FireAlarm makes a room's alarm due, and waits for Handlers.Alarm and its commit. The clock does not move. It ends the test if the room
// has no alarm.
func (a *App) FireAlarm(room string) {
	a.t.Helper()
	b := a.backend()

	var loaded *sdk.Room
	var earlierRuns int
	var err error
	a.Do(room, func(r *sdk.Room) {
		if r.Alarm().IsZero() {
			err = fmt.Errorf("room %q has none", room)
			return
		}
		loaded = r
		a.journal.update(func() { earlierRuns = len(b.alarmRuns) })
		err = r.SetAlarm(time.Now())
	})
	a.check("fire the alarm", err)

	a.journal.until(fmt.Sprintf("the alarm of room %q", room), func() bool { return slices.Contains(b.alarmRuns[earlierRuns:], loaded) })
	if loaded.Context().Err() == nil { // Do would bring a deleted room back
		a.Do(room, func(*sdk.Room) {})
	}
}

// DryRun runs a copy of a stored room as a rollout does, and returns the handlers that have failed, such as "dryRun" or "every". It ends
// the test if the store lacks the room, or if the room is loaded and has no Handlers.DryRun.
func (a *App) DryRun(room string) (failed []string) {
	a.t.Helper()
	var result admin.CheckResult
	a.journal.await(fmt.Sprintf("the dry run of room %q", room), func() (err error) {
		result, err = a.node.checkBackend(a.t.Context(), a.id(), admin.CheckRequest{Room: room, DryRun: true})
		return err
	})

	switch result.Outcome {
	case admin.CheckRunning, admin.CheckLeaving:
		a.t.Fatalf("sdktest: dry run: room %q is loaded; set Handlers.DryRun", room)
	case admin.CheckNothing, admin.CheckUnreadable:
		a.t.Fatalf("sdktest: dry run: cannot read room %q from the store; create it first", room)
	}
	for _, f := range result.Failures {
		failed = append(failed, f.Handler)
	}
	return failed
}

// Crash ends the backend without a save or a goodbye, so that uncommitted changes are lost, and starts another. It waits until the
// connected players have joined again.
func (a *App) Crash() {
	a.t.Helper()
	a.backend().flush()
	a.backend().crash()
	a.journal.log("crashed")
	// Wait until the node has noticed the crash, because it would otherwise send requests into the dead tunnel.
	a.journal.await("the node to notice the crash", func() error { return a.node.awaitNoTunnel(a.t.Context(), a.id()) })
	a.startBackend()
	a.journal.until("the players to join the next backend", func() bool {
		return !slices.ContainsFunc(a.players, func(p *Player) bool { return !a.isSettled(p.User) })
	})
}

// Failures returns the failures of the handlers so far, except those after which Handlers.Error has let the room go on.
func (a *App) Failures() (failures []sdk.Failure) {
	a.journal.update(func() { failures = slices.Clone(a.journal.failures) })
	return failures
}

// isSettled reports whether the handlers have seen each join, drop and leave of a user. The caller holds the journal's lock.
func (a *App) isSettled(user string) bool {
	connections := 0
	for _, p := range a.players {
		switch {
		case p.User != user:
		case p.status == connecting:
			return false
		case p.status == connected:
			connections++
		}
	}
	return connections == a.backend().connections(user)
}

func (a *App) backend() *backend { return a.backends[len(a.backends)-1] }

func (a *App) startBackend() {
	a.t.Helper()
	cfg := a.cfg.Backend
	handlers := a.cfg.Handlers(a.Access)
	cfg.Secret = a.Access.Secret
	if cfg.Store == nil && !cfg.NoStore && savesRooms(handlers) {
		cfg.Store = &a.memory
	}

	b := newBackend(a, handlers)
	a.check("start the backend", b.start(a.node.Tunnel[0], cfg, a.cfg.ManualTicks))
	a.backends = append(a.backends, b)

	a.journal.until("the backend to attach", func() bool { return b.attached || b.stopped })
	var failure error
	a.journal.update(func() { failure = b.err })
	a.check("start the backend", failure)
}

func (a *App) close() {
	a.t.Helper()
	for _, b := range a.backends {
		b.crash() // first, so that no handler sees the players go
	}
	for _, p := range a.players {
		p.stop()
	}
	for _, b := range a.backends {
		b.dispose()
	}
	a.journal.close()
}

func (a *App) id() string { return wire.AppIDOf(string(a.Access.Secret)).String() }

func (a *App) token(user sdk.UserToken) string {
	a.t.Helper()
	token, err := sdk.IssueToken(a.Access.Secret, user)
	a.check("log in", err)
	return token
}

func (a *App) check(operation string, err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("sdktest: %s: %v", operation, err)
	}
}
