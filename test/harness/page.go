package harness

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

//go:embed page.html
var pageHTML string

// Page is a headless Chromium tab that runs JavaScript for a test. Scripts can call the helper functions in page.html.
type Page struct {
	t       *testing.T
	mux     *http.ServeMux
	scripts eventlog.Log[script]
	results eventlog.Log[scriptResult]
	lastID  atomic.Int64
}

type script struct {
	ID   int64  `json:"id"`
	Code string `json:"code"`
}

type scriptResult struct {
	ID    int64
	Value json.RawMessage
	Error string
}

// OpenPage starts Chromium in the test's own network namespace. The browser runs until the test ends.
func OpenPage(t *testing.T) *Page {
	t.Helper()
	return OpenPageOn(t, nil, "chromium")
}

// OpenPageOn starts Chromium on host by running program, which may be a wrapper. Chromium's flags are appended to args.
func OpenPageOn(t *testing.T, host *faultnet.Host, program string, args ...string) *Page {
	t.Helper()
	testenv.NeedTools(t, "chromium")
	p := &Page{t: t, mux: http.NewServeMux()}
	p.ServeHTML("/{$}", pageHTML)
	p.mux.HandleFunc("GET /script/{position}", func(w http.ResponseWriter, r *http.Request) {
		position, _ := strconv.Atoi(r.PathValue("position"))
		if s, _, err := p.scripts.Wait(t.Context(), position, func(script) bool { return true }); err == nil {
			_ = json.NewEncoder(w).Encode(s)
		}
	})
	p.mux.HandleFunc("POST /result", func(_ http.ResponseWriter, r *http.Request) {
		var result scriptResult
		if json.NewDecoder(r.Body).Decode(&result) == nil {
			p.results.Add(result)
		}
	})
	ln, err := host.Listen("127.0.0.1:0")
	Check(t, err)
	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: p.mux}}
	server.Start()
	t.Cleanup(server.Close)

	Start(t, "chromium", chromiumCommand(t, host, program, append(args, server.URL)...), nil)
	return p
}

func chromiumCommand(t testing.TB, host *faultnet.Host, program string, args ...string) *exec.Cmd {
	profile, err := os.MkdirTemp(WorkDir, "") // avoid t.TempDir, because Chromium's helper processes may still be writing during cleanup
	Check(t, err)
	args = append(args, "--headless", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--disable-gpu", "--user-data-dir="+profile)
	if os.Getuid() == 0 {
		args = append(args, "--no-sandbox")
	}
	cmd := host.Command(program, args...)
	cmd.Env = append(os.Environ(), "TMPDIR="+WorkDir) // a killed Chromium leaves temporary files behind
	return cmd
}

// ServeHTML serves html at the given path on the page's origin.
func (p *Page) ServeHTML(path, html string) {
	p.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, html)
	})
}

// Eval runs code as the body of an async function, and decodes the result into value unless value is nil. It is safe for
// concurrent use.
func (p *Page) Eval(ctx context.Context, code string, value any) error {
	id := p.lastID.Add(1)
	from := len(p.results.All())
	p.scripts.Add(script{id, code})
	result, _, err := p.results.Wait(ctx, from, func(r scriptResult) bool { return r.ID == id })
	switch {
	case err != nil:
		return fmt.Errorf("wait for script result: %w", err)
	case result.Error != "":
		return fmt.Errorf("run script in browser: %s", result.Error)
	case value == nil:
		return nil
	}
	return json.Unmarshal(result.Value, value)
}

// Run is like Eval, but fails the test on an error or after Timeout.
func (p *Page) Run(code string, value any) {
	p.t.Helper()
	Check(p.t, p.Eval(Context(p.t), code, value))
}
