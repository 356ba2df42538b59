package sdktest_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// calls records which handlers have run.
type calls struct {
	mu    sync.Mutex
	names []string
}

func (c *calls) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names = append(c.names, name)
}

func (c *calls) take() (names string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	names, c.names = strings.Join(c.names, ", "), nil
	return names
}

// counter returns handlers that add up the messages. Any message that is no number makes them panic.
func counter(c *calls) sdk.Handlers {
	record := func(name string) func(*sdk.Room, *sdk.Session) {
		return func(_ *sdk.Room, s *sdk.Session) { c.add(name + " " + s.User()) }
	}
	return sdk.Handlers{
		Leave: record("leave"), Disconnect: record("disconnect"), Reconnect: record("reconnect"),
		Gone: func(*sdk.Room) { c.add("gone") },
		Join: func(r *sdk.Room, s *sdk.Session) error {
			record("join")(r, s)
			return nil
		},
		Load: func(r *sdk.Room) error {
			r.Data, _ = strconv.Atoi(string(r.Saved()))
			return nil
		},
		Save: func(r *sdk.Room) ([]byte, error) {
			if r.Data.(int) > 100 {
				c.add("save above 100")
			}
			return fmt.Append(nil, r.Data), nil
		},
		Message: func(r *sdk.Room, _ *sdk.Session, data []byte) {
			n, err := strconv.Atoi(string(data))
			if err != nil {
				panic("no number")
			}
			r.Data = r.Data.(int) + n
			r.Broadcast(fmt.Append(nil, r.Data))
		},
	}
}

func start(t testing.TB, handlers sdk.Handlers, cfg sdktest.Config) *sdktest.App {
	cfg.Handlers = func(sdk.FetchConfig) sdk.Handlers { return handlers }
	if cfg.Timeout == 0 {
		cfg.Timeout = 30 * time.Second
	}
	return sdktest.StartWith(t, cfg)
}

func expect[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func is(want string) func(string) bool { return func(message string) bool { return message == want } }

func TestEachStepWaitsForItsHandler(t *testing.T) {
	t.Parallel()
	var c calls
	handlers := counter(&c)
	handlers.Save = nil
	app := start(t, handlers, sdktest.Config{})
	ann, bob := app.Join("room", "ann"), app.Join("room", "bob")
	expect(t, c.take(), "join ann, join bob")
	ann.Drop()
	expect(t, c.take(), "disconnect ann")
	ann.Post("10")
	bob.Send("1")
	ann.Reconnect()
	expect(t, c.take(), "reconnect ann")
	ann.NextWhere(is("11"))
	expect(t, fmt.Sprint(ann.Received()), "[1 11]")
	bob.Leave()
	expect(t, c.take(), "leave bob")
}

// Rule developers.2: A test kit's crash loses what was not committed.
func TestCrashCallsNoHandlerAndLosesWhatWasNotCommitted(t *testing.T) {
	t.Parallel()
	var c calls
	t.Cleanup(func() { expect(t, c.take(), "gone, gone") })
	app := start(t, counter(&c), sdktest.Config{Backend: sdk.BackendConfig{SaveEvery: time.Hour}})
	ann, bob := app.Join("room", "ann"), app.Join("room", "bob")
	ann.Send("1")
	bob.Drop()
	ann.Post("10")
	ann.NextWhere(is("11"))
	ann.PostUnreliable("100")
	ann.NextWhere(is("111"))
	expect(t, c.take(), "join ann, join bob, disconnect bob")
	app.Crash()
	expect(t, c.take(), "join ann")
	expect(t, ann.Next(), "11") // only the reliable message comes again
	bob.Reconnect()
	expect(t, c.take(), "join bob")
}

func TestNodeBlamesNoHandlerForManyCrashes(t *testing.T) {
	t.Parallel()
	app := start(t, counter(new(calls)), sdktest.Config{})
	ann := app.Join("room", "ann")
	for range 7 {
		app.Crash()
	}
	ann.Send("1")
	expect(t, ann.Next(), "1")
}

func TestAppsShareNoRooms(t *testing.T) {
	t.Parallel()
	first, second := start(t, counter(new(calls)), sdktest.Config{}), start(t, counter(new(calls)), sdktest.Config{})
	first.Do("room", func(r *sdk.Room) { r.Data = 5 })
	first.Crash()
	first.Do("room", func(r *sdk.Room) { expect(t, r.Data, 5) })
	second.Do("room", func(r *sdk.Room) { expect(t, r.Data, 0) })
}

func TestAlarmFiresOnDemandAlsoInARoomThatNoBackendHas(t *testing.T) {
	t.Parallel()
	handlers := counter(new(calls))
	handlers.Alarm = func(r *sdk.Room, _ sdk.AlarmInfo) error {
		if r.Data == 1 {
			return r.Delete()
		}
		r.Data = 1
		return r.SetAlarm(time.Now().Add(time.Hour))
	}
	app := start(t, handlers, sdktest.Config{})
	app.Do("room", func(r *sdk.Room) { testenv.Check(t, r.SetAlarm(time.Now().Add(time.Hour))) })
	app.Do("room", func(r *sdk.Room) { testenv.Check(t, r.Release()) })
	app.FireAlarm("room")
	app.Crash()
	app.Do("room", func(r *sdk.Room) { expect(t, r.Data, 1) })
	ann := app.Join("room", "ann")
	app.FireAlarm("room")
	expect(t, ann.Closed().Code, wire.CodeRoomNotFound)
}

func TestRequestsComeFromAUserOrTheServer(t *testing.T) {
	t.Parallel()
	app := start(t, sdk.Handlers{
		NewRoom: func(r *sdk.Room, user string, data []byte) error {
			r.Data = user + " " + string(data)
			return nil
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
			body, _ := io.ReadAll(req.Body)
			fmt.Fprintf(w, "%v: %s %v %s %s", r.Data, caller.User, caller.Server, req.URL.RequestURI(), body)
		},
	}, sdktest.Config{})
	room := app.Create("ann", []byte("chess"))
	for user, want := range map[string]string{"bob": "ann chess: bob false /move?a=1 e4", "": "ann chess: server true /move?a=1 e4"} {
		body, err := io.ReadAll(app.Request(room, user, httptest.NewRequest("POST", "/move?a=1", strings.NewReader("e4"))).Body)
		testenv.Check(t, err)
		expect(t, string(body), want)
	}
}

func TestRefusalIsNoFailure(t *testing.T) {
	t.Parallel()
	app := start(t, sdk.Handlers{Join: func(_ *sdk.Room, s *sdk.Session) error {
		code, _ := strconv.Atoi(s.User())
		return &sdk.CloseError{Code: wire.Code(code), Reason: "Full"}
	}}, sdktest.Config{})
	for _, code := range []wire.Code{4100, 4600} {
		_, err := app.TryJoin("room", sdk.UserToken{User: strconv.Itoa(int(code))})
		if refusal, ok := errors.AsType[*sdk.CloseError](err); !ok || *refusal != (sdk.CloseError{Code: code, Reason: "Full"}) {
			t.Errorf("got %v, want code %d", err, code)
		}
	}
}

func TestJoinThatClosesItsSessionIsARefusal(t *testing.T) {
	t.Parallel()
	app := start(t, sdk.Handlers{Join: func(_ *sdk.Room, s *sdk.Session) error { return s.Close(4600, "Full") }}, sdktest.Config{})
	for i := range 100 {
		_, err := app.TryJoin(strconv.Itoa(i), sdk.UserToken{User: "eve"})
		if refusal, ok := errors.AsType[*sdk.CloseError](err); !ok || refusal.Code != 4600 {
			t.Fatalf("join %d: got %v, want code 4600", i, err)
		}
	}
}

func TestClosedWaitsForLeave(t *testing.T) {
	t.Parallel()
	c := new(calls)
	app := start(t, sdk.Handlers{
		Message: func(_ *sdk.Room, s *sdk.Session, _ []byte) { s.Close(4600, "Cheat") },
		Leave: func(*sdk.Room, *sdk.Session) {
			time.Sleep(100 * time.Millisecond) // the close reaches the player first
			c.add("leave")
		},
	}, sdktest.Config{})
	eve := app.Join("room", "eve")
	eve.Post("x")
	eve.Closed()
	expect(t, c.take(), "leave")
}

func TestPanicCanBeExpected(t *testing.T) {
	t.Parallel()
	handlers := counter(new(calls))
	allowing := start(t, handlers, sdktest.Config{AllowFailures: true})
	handlers.Error = func(*sdk.Room, sdk.Failure) sdk.Recovery { return sdk.Continue }
	continuing := start(t, handlers, sdktest.Config{})
	for _, app := range []*sdktest.App{allowing, continuing} {
		ann := app.Join("room", "ann")
		ann.Send("x")
		ann.Send("2")
		expect(t, ann.Next(), "2")
	}
	expect(t, len(allowing.Failures()), 1)
	expect(t, allowing.Failures()[0].Handler, "Message")
	expect(t, len(continuing.Failures()), 0)
}

func TestFailuresExplainThemselves(t *testing.T) {
	t.Parallel()
	for want, steps := range map[string]func(*sdktest.App, *sdktest.Player){
		"Message of room \"room\" has failed: no number.*app_test.go.*sent `x`": func(_ *sdktest.App, ann *sdktest.Player) { ann.Send("x") },
		"timed out after 2s waiting for a message to \"ann\".*earlier lines.*received `60`": func(_ *sdktest.App, ann *sdktest.Player) {
			for range 60 {
				ann.Post("1")
			}
			ann.NextWhere(is("never"))
		},
		`fire the alarm: room "room" has none`:    func(app *sdktest.App, _ *sdktest.Player) { app.FireAlarm("room") },
		`"ann" is connected, but must be dropped`: func(_ *sdktest.App, ann *sdktest.Player) { ann.Reconnect() },
		`the session of "ann" was closed with code 4601`: func(app *sdktest.App, ann *sdktest.Player) {
			app.Do("room", func(r *sdk.Room) { r.Sessions()[0].Close(4601, "Cheat") })
			ann.Next()
		},
	} {
		inner := &failingTest{TB: t}
		inner.run(func() {
			app := start(inner, counter(new(calls)), sdktest.Config{Timeout: 2 * time.Second})
			steps(app, app.Join("room", "ann"))
		})
		if !inner.failed || !matches("(?s)"+want, inner.output) {
			t.Errorf("want a failure like %s, got:\n%s", want, inner.output)
		}
	}
}

// failingTest lets a test look at the failure of another one.
type failingTest struct {
	testing.TB
	failed   bool
	output   string
	cleanups []func()
}

func (f *failingTest) run(test func()) {
	var running sync.WaitGroup
	running.Go(test)
	running.Wait()
	for _, cleanup := range slices.Backward(f.cleanups) {
		cleanup()
	}
}

func (f *failingTest) Cleanup(cleanup func())            { f.cleanups = append(f.cleanups, cleanup) }
func (f *failingTest) Failed() bool                      { return f.failed }
func (f *failingTest) Log(args ...any)                   { f.output += fmt.Sprintln(args...) }
func (f *failingTest) Fatalf(format string, args ...any) { f.Fatal(fmt.Sprintf(format, args...)) }

func (f *failingTest) Fatal(args ...any) {
	f.failed = true
	f.Log(args...)
	runtime.Goexit()
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
