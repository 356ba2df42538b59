package agent

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

const testTimeout = 30 * time.Second

// TestMain lets the test binary be a room's process.
func TestMain(m *testing.M) {
	Supervise()
	if len(os.Args) < 3 || os.Args[1] != "room" {
		os.Exit(m.Run())
	}
	fmt.Println("hello from the process")
	switch os.Getenv("TRUNKLINE_ROOM") {
	case "broken":
		fmt.Fprint(os.Stderr, "unknown option")
		syscall.Exit(2)
	case "loading":
		serveLoadingRoom(os.Args[2])
	case "huge":
		exceedRoomMemory()
		time.Sleep(testTimeout)
	case "unread":
		crashBeforeReading(os.Args[2])
	case "deaf":
		time.Sleep(testTimeout)
	case "slow":
		signal.Notify(terminated, syscall.SIGTERM)
		go sayGoodbye()
	}
	panic(http.ListenAndServe("127.0.0.1:"+os.Args[2], http.HandlerFunc(serveRoom)))
}

var (
	terminated = make(chan os.Signal, 1)
	saving     = make(chan struct{})
	lastConn   atomic.Value // the net.Conn of the latest client
)

// sayGoodbye answers SIGTERM with a last message, and lets the process run until it is killed.
func sayGoodbye() {
	<-terminated
	close(saving)
	fmt.Println("saving")
	if conn, ok := lastConn.Load().(net.Conn); ok {
		_ = wsutil.WriteServerText(conn, []byte(`{"Data":"goodbye"}`))
	}
}

// report is how a process describes itself in each response, and in its first message.
type report struct {
	PID       int
	Args, Env []string
	Data      string
}

// serveRoom exits with the status in a message, hangs at the message or path "hang", and answers any other with its report.
// The paths "crash" and "allocate", and the user "crasher", end the process before it responds.
func serveRoom(w http.ResponseWriter, req *http.Request) {
	data, _ := os.ReadFile(os.Getenv("TRUNKLINE_ROOM_DATA"))
	text, _ := json.Marshal(report{os.Getpid(), os.Args[2:], os.Environ(), string(data)})
	if req.URL.Path == "/hang" {
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		time.Sleep(testTimeout)
	}
	if req.URL.Path == "/crash" || req.Header.Get("Trunkline-User-Id") == "crasher" {
		syscall.Exit(1)
	}
	if req.URL.Path == "/allocate" {
		exceedRoomMemory()
		time.Sleep(testTimeout) // until the next measurement
	}
	if req.Method == http.MethodPost {
		fmt.Println("waiting for SIGTERM")
		<-saving
	}
	if req.Header.Get("Upgrade") == "" {
		_, _ = w.Write(text)
		return
	}
	conn, _, _, err := ws.UpgradeHTTP(req, w)
	for err == nil {
		lastConn.Store(conn)
		_ = wsutil.WriteServerText(conn, text)
		var message []byte
		message, err = wsutil.ReadClientText(conn)
		if status, err := strconv.Atoi(string(message)); err == nil {
			_ = wsutil.WriteServerText(conn, text)
			syscall.Exit(status)
		} else if string(message) == "allocate" {
			exceedRoomMemory()
		} else if string(message) == "hang" {
			_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
			time.Sleep(testTimeout) // the signal takes a moment
		}
	}
	if conn != nil {
		conn.Close()
	}
}

// testLog is an agent's log.
type testLog struct {
	mu      sync.Mutex
	text    strings.Builder
	changed chans.Signal
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changed.Broadcast()
	return l.text.Write(line)
}

func (l *testLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// processApp is an app on a real node.
type processApp struct {
	*testing.T
	access sdk.FetchConfig
}

func newProcessApp(t *testing.T) processApp {
	t.Parallel()
	noHandlers := func(sdk.FetchConfig) sdk.Handlers { return sdk.Handlers{} }
	access := sdktest.StartWith(t, sdktest.Config{Handlers: noHandlers, Timeout: testTimeout}).Access
	access.Secret = sdk.Secret(rand.Text()) // another app than the kit's, which has a backend
	return processApp{t, access}
}

type testAgent struct {
	*Agent
	t     *testing.T
	log   *testLog
	stop  context.CancelFunc
	ended chan struct{}
}

// startAgent returns when the agent is attached.
func (app processApp) startAgent(process ProcessConfig, changes ...func(*Config)) testAgent {
	app.Helper()
	process.Command = []string{os.Args[0], "room", "{port}", "{room-id}"}
	log := new(testLog)
	cfg := Config{ServerURL: "ws://127.0.0.1:{port}", ServerWait: testTimeout, Process: &process, Backend: sdk.BackendConfig{
		Addrs: []string{"ws" + strings.TrimPrefix(app.access.URL, "http")}, Secret: app.access.Secret, Log: slog.New(slog.NewTextHandler(log, nil)),
	}}
	for _, change := range changes {
		change(&cfg)
	}
	a, err := New(cfg)
	app.check(err)
	ctx, stop := context.WithCancel(app.Context())
	agent := testAgent{a, app.T, log, stop, make(chan struct{})}
	go func() {
		defer close(agent.ended)
		if err := a.Run(ctx); err != nil {
			app.Error(err)
		}
	}()
	app.Cleanup(func() {
		if <-agent.ended; app.Failed() {
			app.Log(log)
		}
	})
	agent.awaitLog("attached to")
	return agent
}

func (a testAgent) awaitLog(text string) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), testTimeout)
	defer cancel()
	for {
		changed := a.log.changed.Next()
		if strings.Contains(a.log.String(), text) {
			return
		}
		if !chans.Wait(ctx, changed) {
			a.t.Fatalf("the log has no %q", text)
		}
	}
}

func (a testAgent) starts() int { return strings.Count(a.log.String(), "started a room's process") }

func (app processApp) check(err error) {
	app.Helper()
	if err != nil {
		app.Fatal(err)
	}
}

func (app processApp) token(user string) string {
	token, _ := sdk.IssueToken(app.access.Secret, sdk.UserToken{User: user})
	return token
}

func (app processApp) create(user, data string) (string, error) {
	api := sdk.API{URL: app.access.URL, App: wire.AppIDOf(string(app.access.Secret)).String()}
	return api.Create(app.Context(), app.token(user), []byte(data))
}

// fetch sends a request with the app's secret.
func (app processApp) fetch(room string) (r report, status int) {
	req, _ := http.NewRequestWithContext(app.Context(), http.MethodGet, "/", nil)
	response, err := sdk.FetchRoom(app.access, room, req)
	if err != nil {
		app.Error(err)
		return r, 0
	}
	defer response.Body.Close()
	_ = json.NewDecoder(response.Body).Decode(&r)
	return r, response.StatusCode
}

// player is a plain WebSocket client.
type player struct {
	io.ReadWriter
	report // the first one
}

// tryJoin connects at /agent/, where refusals are close codes.
func (app processApp) tryJoin(room, user string) (p player, err error) {
	return app.dial("/agent/"+url.PathEscape(room), user)
}

func (app processApp) dial(path, user string) (p player, err error) {
	u, _ := url.Parse("ws" + strings.TrimPrefix(app.access.URL, "http") + path + "?token=" + app.token(user))
	conn, err := websocket.Dial(app.Context(), u, websocket.Options{})
	if err != nil {
		return p, err
	}
	context.AfterFunc(app.Context(), func() { conn.Conn.Close() })
	_ = conn.Conn.SetDeadline(time.Now().Add(testTimeout))
	p.ReadWriter = struct {
		io.Reader
		io.Writer
	}{conn.Reader, conn.Conn}
	p.report, err = p.next()
	return p, err
}

func (app processApp) join(room, user string) player {
	app.Helper()
	p, err := app.tryJoin(room, user)
	app.check(err)
	return p
}

func (p player) next() (r report, err error) {
	for {
		header, err := ws.ReadHeader(p) // wsutil rejects the codes 1012 and 1013
		if err != nil {
			return r, err
		}
		payload := make([]byte, header.Length)
		_, err = io.ReadFull(p, payload)
		switch {
		case err != nil:
			return r, err
		case header.OpCode == ws.OpClose:
			code, reason := parseClose(payload)
			return r, &sdk.CloseError{Code: code, Reason: reason}
		case header.OpCode == ws.OpText:
			err = json.Unmarshal(payload, &r)
			return r, err
		}
	}
}

func (p player) ask(message string) (report, error) {
	_ = wsutil.WriteClientText(p, []byte(message)) // next reports a broken connection
	return p.next()
}

// exit ends the player's process, and returns what follows its last message.
func (app processApp) exit(p player, status int) (report, error) {
	app.Helper()
	_, err := p.ask(strconv.Itoa(status))
	app.check(err)
	return p.next()
}

func (app processApp) expectClose(err error, code wire.Code, reason string) {
	app.Helper()
	closed, ok := errors.AsType[*sdk.CloseError](err)
	if !ok || closed.Code != code || !strings.Contains(closed.Reason, reason) {
		app.Errorf("got %v, want code %d with %q", err, code, reason)
	}
}

func (app processApp) expectSameProcess(p player) {
	app.Helper()
	if r, err := p.ask("?"); err != nil || r.PID != p.PID {
		app.Errorf("the player of process %d got %d, %v", p.PID, r.PID, err)
	}
}

// forward returns another URL for one tunnel to a node, and a function that breaks that tunnel for good.
func (app processApp) forward(node string) (_ string, cut func()) {
	ln, far := testnet.Listen(app), testnet.Dial(app, strings.TrimPrefix(node, "ws://"))
	go func() {
		near, err := ln.Accept()
		if ln.Close(); err != nil {
			return
		}
		defer near.Close()
		go func() { _, _ = io.Copy(far, near) }()
		_, _ = io.Copy(near, far)
	}()
	return "ws://" + ln.Addr().String(), func() { far.Close() }
}

func isAlive(pid int) bool {
	_, err := os.Stat("/proc/" + strconv.Itoa(pid))
	return err == nil
}
