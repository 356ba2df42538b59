//go:build e2e

package node

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// blockTime exceeds the least --hang-wait, and the time after which an upgrade counts as unanswered.
const blockTime = 13 * time.Second

// oneThreadServer does one thing at a time. The paths and messages "block" and "hang" keep it busy, and "count" gets a counter.
type oneThreadServer struct {
	t      *testing.T
	thread sync.Mutex
	count  int
}

func (s *oneThreadServer) run(command string) string {
	s.thread.Lock()
	defer s.thread.Unlock()
	switch command {
	case "block":
		chans.Sleep(s.t.Context(), blockTime) // the length of the block
	case "hang":
		<-s.t.Context().Done()
	case "count":
		s.count++
	}
	return fmt.Sprint(s.count)
}

func (s *oneThreadServer) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	result := s.run(strings.TrimPrefix(req.URL.Path, "/"))
	if req.Header.Get("Upgrade") == "" {
		fmt.Fprint(w, result)
		return
	}
	conn, _, _, err := ws.UpgradeHTTP(req, w)
	if conn != nil {
		defer conn.Close()
	}
	for err == nil {
		var message []byte
		if message, err = wsutil.ReadClientText(conn); err == nil {
			err = wsutil.WriteServerText(conn, []byte(s.run(string(message))))
		}
	}
}

// serverPair is an app with two agents. The server of its one room has counted to 1.
type serverPair struct {
	*testing.T
	node  *harness.Node
	token string
}

func startServerPair(t *testing.T, node *harness.Node, flags ...string) serverPair {
	app, secretFile := harness.NewApp(t.Name()), filepath.Join(t.TempDir(), "app.secret")
	harness.Check(t, os.WriteFile(secretFile, []byte(app.Secret), 0o600))
	for range 2 {
		server := httptest.NewServer(&oneThreadServer{t: t})
		t.Cleanup(server.Close)
		args := append([]string{"agent", "--app-secret-file", secretFile, "--node", node.Tunnel, server.URL}, flags...)
		harness.Start(t, "agent", exec.Command(harness.Binary(t), args...), nil)
	}
	harness.WaitFor(t, "the agents to attach", func() bool { return len(node.Backends(app)) == 2 })
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "ann"})
	harness.Check(t, err)
	p := serverPair{t, node, token}
	p.expect("count", "200 1")
	return p
}

func (p serverPair) url(scheme, path string) string {
	return fmt.Sprintf("%s://%s/room/doc/%s?token=%s", scheme, p.node.Client, path, p.token)
}

func (p serverPair) post(path string) string {
	req, err := http.NewRequestWithContext(harness.Context(p), http.MethodPost, p.url("http", path), strings.NewReader("x"))
	harness.Check(p, err)
	return resultOf(req)
}

func (p serverPair) expect(path, want string) {
	p.Helper()
	if got := p.post(path); !strings.HasPrefix(got, want) {
		p.Fatalf("a POST of %s got %q, want %q", path, got, want)
	}
}

func (p serverPair) dial(path string) io.ReadWriter {
	conn, _, _, err := ws.Dial(harness.Context(p), p.url("ws", path))
	harness.Check(p, err)
	p.Cleanup(func() { conn.Close() })
	harness.Check(p, conn.SetDeadline(time.Now().Add(harness.Timeout)))
	return conn
}

// Rule 38.6: A busy server keeps its rooms, and a hung one loses them.
func TestBlockedServerKeepsItsRooms(t *testing.T) {
	t.Parallel()
	node := harness.NewDev(t).Start()
	var blocks sync.WaitGroup
	defer blocks.Wait()
	for name, block := range map[string]func(serverPair){
		"request": func(p serverPair) { p.expect("block", "200 1") },
		"upgrade": func(p serverPair) { p.dial("block") },
		"message": func(p serverPair) {
			conn := p.dial("")
			harness.Check(p, wsutil.WriteClientText(conn, []byte("block")))
			_, err := wsutil.ReadServerText(conn)
			harness.Check(p, err)
		},
	} {
		blocks.Go(func() { // these only wait, so they need not count against -parallel
			t.Run(name, func(t *testing.T) {
				p := startServerPair(t, node)
				block(p)
				p.expect("count", "200 2")
			})
		})
	}
}

// Proves rule 38.6.
func TestHungServerLosesItsRooms(t *testing.T) {
	t.Parallel()
	node := harness.NewDev(t, "--request-timeout", "12s").Start()
	var hangs sync.WaitGroup
	defer hangs.Wait()
	for want, flags := range map[string][]string{
		"504":                                  nil,
		"502 The server has stopped answering": {"--hang-wait", "1s"},
	} {
		hangs.Go(func() {
			t.Run(want[:3], func(t *testing.T) {
				p := startServerPair(t, node, flags...)
				p.expect("hang", want)
				harness.WaitWithin(t, 30*time.Second, "the other server", func() bool { return strings.HasPrefix(p.post(""), "200 0") })
			})
		})
	}
}
