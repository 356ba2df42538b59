// Package chromium opens a page in headless Chromium that runs JavaScript for tests.
package chromium

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/process"
	"github.com/trunkline-edge/trunkline/test/suite"
)

//go:embed page.html
var pageHTML string

// Page is a page in a Chromium of its own.
type Page struct {
	mux  *http.ServeMux // of the server that has the page
	next chan call

	mu      sync.Mutex
	last    int
	waiting map[int]chan answer
}

type call struct {
	ID   int    `json:"id"`
	Code string `json:"code"`
}

type answer struct {
	Value json.RawMessage
	Error string
}

const program = "chromium"

// Missing returns what to say if there is no Chromium, or "".
func Missing() string {
	if _, err := exec.LookPath(program); err != nil {
		return "Chromium is missing: apt-get install chromium"
	}
	return ""
}

// Open starts Chromium in the group. The test skips if there is none.
func Open(t *testing.T, group *process.Group) *Page {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return OpenWith(t, group, ln, []string{program})
}

// OpenWith is Open with a listener for the page and a command that starts Chromium, for example in a network namespace.
func OpenWith(t *testing.T, group *process.Group, ln net.Listener, command []string) *Page {
	t.Helper()
	if missing := Missing(); missing != "" {
		_ = ln.Close()
		t.Skip(missing)
	}
	p := &Page{mux: http.NewServeMux(), next: make(chan call), waiting: map[int]chan answer{}}
	ended := make(chan struct{})
	p.File("/{$}", pageHTML)
	p.mux.HandleFunc("GET /next", func(rw http.ResponseWriter, r *http.Request) {
		select {
		case c := <-p.next:
			_ = json.NewEncoder(rw).Encode(c)
		case <-ended:
		case <-r.Context().Done():
		}
	})
	p.mux.HandleFunc("POST /answer/{id}", p.answer)
	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: p.mux}}
	server.Start()
	t.Cleanup(func() {
		close(ended) // the page may ask again while the server closes, which waits for its requests
		server.CloseClientConnections()
		server.Close()
	})
	profile, err := os.MkdirTemp(suite.Work, "profile-") // Chromium writes to it until it has ended, after this test
	if err != nil {
		t.Fatal(err)
	}
	flags := []string{
		"--headless", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-gpu",
		"--user-data-dir=" + profile,
	}
	if os.Getuid() == 0 {
		flags = append(flags, "--no-sandbox")
	}
	args := slices.Concat(command[1:], flags, []string{server.URL})
	if _, err := group.Start(t.Context(), process.Command{Name: "chromium", Path: command[0], Args: args}); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *Page) answer(_ http.ResponseWriter, r *http.Request) {
	var a answer
	if err := json.NewDecoder(r.Body).Decode(&a); err != nil {
		a.Error = err.Error()
	}
	id, _ := strconv.Atoi(r.PathValue("id"))
	p.mu.Lock()
	defer p.mu.Unlock()
	if to := p.waiting[id]; to != nil {
		to <- a
	}
	delete(p.waiting, id)
}

// File serves an HTML file beside the page.
func (p *Page) File(path, text string) {
	p.mux.HandleFunc("GET "+path, func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(rw, text)
	})
}

// Run runs the body of an async function in the page, and decodes what it returns into value unless that is nil. Several can run at once.
func (p *Page) Run(ctx context.Context, code string, value any) error {
	to := make(chan answer, 1)
	p.mu.Lock()
	p.last++
	id := p.last
	p.waiting[id] = to
	p.mu.Unlock()
	select {
	case p.next <- call{id, code}:
	case <-ctx.Done():
		return fmt.Errorf("the page has not loaded: %w", context.Cause(ctx))
	}
	select {
	case a := <-to:
		if a.Error != "" {
			return errors.New("in the page: " + a.Error)
		}
		if value == nil {
			return nil
		}
		return json.Unmarshal(a.Value, value)
	case <-ctx.Done():
		return fmt.Errorf("the page does not get to the end: %w", context.Cause(ctx))
	}
}
