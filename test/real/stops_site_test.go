//go:build e2e

package real

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// stopsBackend passes requests on to a server, as the agent does.
type stopsBackend struct {
	Tunnel, Secret, Name, Server string
	FinishWithin                 time.Duration
}

func (b *stopsBackend) Run() error {
	server, err := url.Parse(b.Server)
	if err != nil {
		return err
	}
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{b.Tunnel}, Plain: true, Secret: sdk.Secret(b.Secret), BackendName: b.Name, FinishWithin: b.FinishWithin, NoStore: true,
	}, sdk.Handlers{
		Request: func(r *sdk.Room, _ http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			if req.URL.Path == "/release" {
				_ = r.Release()
			}
			sdk.Detach(req, httputil.NewSingleHostReverseProxy(server))
		},
		Save: func(*sdk.Room) ([]byte, error) { return nil, nil },
	})
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return backend.Run(ctx)
}

// downloadEnd exceeds the windows of a response, a tunnel and a link.
var downloadEnd = strings.Repeat("x", 3<<20)

// slowSite is an app whose slow requests end when the test says so. Each response begins with the name of its backend.
type slowSite struct {
	t            *testing.T
	kind         string // "agent", "go" or "js"
	app          harness.App
	token        string
	entry, owner *harness.Node
	begun        eventlog.Log[string]
	proceed      chan struct{}
	servers      []*httptest.Server
}

func newSlowSite(t *testing.T, kind string, entry, owner *harness.Node) *slowSite {
	return &slowSite{t: t, kind: kind, app: harness.NewApp(t.Name() + kind), entry: entry, owner: owner, proceed: make(chan struct{})}
}

func (s *slowSite) server(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/events" {
			w.Header().Set("Content-Type", "text/event-stream")
		}
		if req.URL.Path == "/upload" {
			s.begun.Add(name)
			size, _ := io.Copy(io.Discard, req.Body)
			fmt.Fprint(w, size, " bytes to ")
		}
		fmt.Fprint(w, name)
		switch req.URL.Path {
		case "/slow":
			s.begun.Add(name)
			chans.Wait(req.Context(), s.proceed)
		case "/download":
			w.(http.Flusher).Flush()
			chans.Wait(req.Context(), s.proceed)
			fmt.Fprint(w, downloadEnd)
		case "/events":
			w.(http.Flusher).Flush()
			<-req.Context().Done()
		}
	}
}

func (s *slowSite) attach(name string, finishWithin time.Duration) (p *harness.Process) {
	t := s.t
	// On a shared address, another test could take over the port of a server that has stopped listening.
	listener, err := net.Listen("tcp", harness.NewIP()+":0")
	harness.Check(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: s.server(name)}}
	server.Start()
	t.Cleanup(server.Close)
	s.servers = append(s.servers, server)
	switch s.kind {
	case "go":
		p = harness.StartRole(t, nil, "go-"+name, &stopsBackend{s.owner.Tunnel, s.app.Secret, name, server.URL, finishWithin}, func(harness.Event) {})
	case "js":
		ms := fmt.Sprint(finishWithin.Milliseconds())
		p = harness.Start(t, "js-"+name, exec.Command("node", "stops_backend.mjs", s.owner.Tunnel, s.app.Secret, name, server.URL, ms), nil)
	default:
		secret := filepath.Join(t.TempDir(), "secret")
		harness.Check(t, os.WriteFile(secret, []byte(s.app.Secret), 0o600))
		p = harness.Start(t, "agent-"+name, exec.Command(harness.Binary(t), "agent", server.URL, "--node", s.owner.Tunnel,
			"--app-secret-file", secret, "--name", name, "--finish-within", finishWithin.String()), nil)
	}
	harness.WaitFor(t, "the backend to attach", func() bool { return s.entry.Backends(s.app)[name].ID != 0 })
	if s.token == "" {
		s.token = s.app.IssueToken(t, s.entry, "ann")
	}
	return p
}

// ask returns the body of a complete response with status 200, or else describes the failure.
func (s *slowSite) ask(method, path string) string { return s.send(method, path, nil) }

func (s *slowSite) send(method, path string, upload io.Reader) string {
	req, _ := http.NewRequestWithContext(harness.Context(s.t), method, "http://"+s.entry.Client+"/room/"+path, upload)
	req.Header.Set("Authorization", "Bearer "+s.token)
	req.Close = true // keeps the transport from repeating the request
	response, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	if strings.HasSuffix(path, "/download") || strings.HasSuffix(path, "/events") { // until its response has begun, a release would repeat it
		s.begun.Add(path)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Sprintf("status %d, %d bytes, error %v: %.100s", response.StatusCode, len(body), err, body)
	}
	return string(body)
}

// begin returns when the server has the request, or the client has the start of a download or an event stream.
func (s *slowSite) begin(method, path string) <-chan string { return s.beginSending(method, path, nil) }

func (s *slowSite) beginSending(method, path string, upload io.Reader) <-chan string {
	result := make(chan string, 1)
	go func() { result <- s.send(method, path, upload) }()
	harness.WaitNext(s.t, "the server to get "+path, &s.begun)
	return result
}

// beginUpload sends half of a streamed body, and the rest when the site proceeds. Only the agent takes such a body.
func (s *slowSite) beginUpload() (check func()) {
	if s.kind != "agent" {
		return func() {}
	}
	body, client := io.Pipe()
	go func() {
		defer client.Close()
		fmt.Fprint(client, downloadEnd)
		chans.Wait(s.t.Context(), s.proceed)
		fmt.Fprint(client, downloadEnd)
	}()
	result := s.beginSending("POST", "busy/upload", body)
	return func() { s.expect("the upload", <-result, fmt.Sprint(2*len(downloadEnd), " bytes to old")) }
}

// beginSlowRequests opens a POST, a download, an upload and an event stream in the room "busy". finish lets all but the last end,
// and checks them.
func (s *slowSite) beginSlowRequests() (finish func()) {
	post, download, events := s.begin("POST", "busy/slow"), s.begin("GET", "busy/download"), s.begin("GET", "busy/events")
	checkUpload := s.beginUpload()
	return func() {
		close(s.proceed)
		checkUpload()
		s.expect("the POST", <-post, "old")
		s.expect("the download", <-download, "old"+downloadEnd)
		if got := <-events; strings.Contains(got, context.DeadlineExceeded.Error()) {
			s.t.Errorf("%s: the event stream was not sent away", s.kind)
		}
	}
}

func (s *slowSite) expect(what, got, want string) {
	s.t.Helper()
	if got != want {
		s.t.Fatalf("%s: %s returned %.200q, want %.20q", s.kind, what, got, want)
	}
}

// pastLastWait exceeds the time that a backend gives its requests without the help of its node.
const pastLastWait = 3500 * time.Millisecond

// checkStillServed sends new requests to the busy rooms until pastLastWait is over.
func checkStillServed(sites ...*slowSite) {
	for start := time.Now(); time.Since(start) < pastLastWait; time.Sleep(100 * time.Millisecond) { // the rate of requests
		for _, s := range sites {
			s.expect("a new request", s.ask("POST", "busy/"), "old")
		}
	}
}
