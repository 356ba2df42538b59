package agent

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// serveLoadingRoom answers 503 while the file "loading" is beside the busy file, and prints each request.
func serveLoadingRoom(port string) {
	flag := filepath.Join(filepath.Dir(os.Getenv("TRUNKLINE_BUSY_FILE")), "loading")
	_ = os.WriteFile(flag, nil, 0o600)
	fmt.Printf("<%s>\n", flag)
	panic(http.ListenAndServe("127.0.0.1:"+port, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		_, err := os.Stat(flag)
		fmt.Println("saw", req.Method, req.URL.RequestURI(), len(body), req.Header.Get("Upgrade"))
		switch {
		case err == nil || req.URL.Path == "/full":
			w.WriteHeader(http.StatusServiceUnavailable)
		case req.Method == http.MethodPost:
			fmt.Fprint(w, len(body))
		default:
			serveRoom(w, req)
		}
	})))
}

func (a testAgent) finishLoading() {
	a.awaitLog("/loading>")
	before, _, _ := strings.Cut(a.log.String(), "/loading>")
	if err := os.Remove(before[strings.LastIndex(before, "<")+1:] + "/loading"); err != nil {
		a.t.Error(err)
	}
}

func (app processApp) expectAnswer(method, path, body string, status int, answer string) {
	req, _ := http.NewRequestWithContext(app.Context(), method, path, strings.NewReader(body))
	response, err := sdk.FetchRoom(app.access, "loading", req)
	if err != nil {
		app.Error(err)
		return
	}
	defer response.Body.Close()
	if got, _ := io.ReadAll(response.Body); response.StatusCode != status || !strings.Contains(string(got), answer) {
		app.Errorf("%s %s: got %d %.80q, want %d %q", method, path, response.StatusCode, got, status, answer)
	}
}

func TestFirstClientsWaitThroughANewProcesss503(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StartTimeout: time.Hour}, func(cfg *Config) { cfg.ServerWait = 5 * time.Second })
	var clients sync.WaitGroup
	clients.Go(func() { app.expectAnswer(http.MethodGet, "/page", "", http.StatusOK, "PID") })
	for _, size := range []int{5, 2 << 20} {
		clients.Go(func() {
			app.expectAnswer(http.MethodPost, "/save", strings.Repeat("x", size), http.StatusOK, fmt.Sprint(size))
		})
	}
	for _, path := range []string{"/agent/loading", "/room/loading/socket"} {
		clients.Go(func() {
			if _, err := app.dial(path, "ann"); err != nil {
				t.Errorf("%s: %v", path, err)
			}
		})
	}
	for _, line := range []string{"saw GET /page", `saw GET / 0 "`, "saw GET / 0 websocket", "saw GET /socket", "first clients wait"} {
		agent.awaitLog(line)
	}
	agent.finishLoading()
	clients.Wait()
	app.expectAnswer(http.MethodGet, "/full", "", http.StatusServiceUnavailable, "")
	agent.awaitLog("saw GET /full")
	if log := agent.log.String(); strings.Count(log, "saw POST") != 2 || strings.Count(log, "saw GET /full") != 1 {
		t.Error("a POST, or a request to a process that had served, was repeated")
	}
}

func TestHonest503PassesAndKillsNoProcess(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, StartTimeout: 4 * time.Second})
	app.expectAnswer(http.MethodPost, "/save", "x", http.StatusServiceUnavailable, "")
	agent.awaitLog("saw POST")
	agent.finishLoading()
	app.expectAnswer(http.MethodGet, "/", "", http.StatusOK, "PID")
	if agent.starts() != 1 {
		t.Errorf("%d starts", agent.starts())
	}
}

func TestProcessGetsNoClientBeforeItsReadyPathAnswers(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, ReadyPath: "/ready?room={room}"})
	var client sync.WaitGroup
	client.Go(func() { app.expectAnswer(http.MethodGet, "/full", "", http.StatusServiceUnavailable, "") })
	agent.awaitLog("saw GET /ready?room=loading")
	if strings.Contains(agent.log.String(), "process listens") {
		t.Error("the process counts as ready")
	}
	agent.finishLoading()
	client.Wait()
	agent.awaitLog("saw GET /full")
	if strings.Count(agent.log.String(), "saw GET /full") != 1 {
		t.Error("the 503 of a ready process was held back")
	}
}

func TestStartTimeoutNamesTheLastAnswerAtTheReadyPath(t *testing.T) {
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, ReadyPath: "/ready", StartTimeout: 4 * time.Second})
	app.expectAnswer(http.MethodGet, "/", "", http.StatusServiceUnavailable, "failed to start")
	agent.awaitLog("GET /ready was last answered with status 503")
}

func TestBusyProcessOutlivesIdleUntilItsTouchesEnd(t *testing.T) {
	const idle = time.Second
	app := newProcessApp(t)
	agent := app.startAgent(ProcessConfig{MaxRooms: 1, Idle: idle})
	r, _ := app.fetch("kernel")
	_, file, _ := strings.Cut(strings.Join(r.Env, "\n")+"\n", "TRUNKLINE_BUSY_FILE=")
	file, _, _ = strings.Cut(file, "\n")
	for began := time.Now(); time.Since(began) < 2*idle; time.Sleep(idle / 20) { // the test is about this time
		future := time.Now().Add(time.Hour)
		app.check(os.Chtimes(file, future, future))
	}
	if agent.awaitLog("says that it is busy"); !isAlive(r.PID) {
		t.Error("the busy process was stopped")
	}
	agent.awaitLog("stopped a room's process")
	if _, err := os.Stat(filepath.Dir(file)); err == nil {
		t.Error("the process's files remain")
	}
}
