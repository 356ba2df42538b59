//go:build e2e && nightly

package released

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// agentApp is an app whose agent stands before an echo server.
type agentApp struct {
	*testing.T
	token string
}

func echo(w http.ResponseWriter, r *http.Request) {
	conn, _, _, err := ws.HTTPUpgrader{Protocol: func(string) bool { return true }}.Upgrade(r, w)
	if err != nil {
		return
	}
	defer conn.Close()
	if text, err := wsutil.ReadClientText(conn); err == nil && wsutil.WriteServerText(conn, text) == nil {
		_, _ = wsutil.ReadClientText(conn) // waits for the end
	}
}

func startAgentApp(t *testing.T, name, binary string, n *harness.Node) agentApp {
	app, secret, server := harness.NewApp(name), filepath.Join(t.TempDir(), "secret"), httptest.NewServer(http.HandlerFunc(echo))
	t.Cleanup(server.Close)
	harness.Check(t, os.WriteFile(secret, []byte(app.Secret), 0o600))
	cmd := exec.Command(binary, "agent", "--app-secret-file", secret, "--node", n.Tunnel, "ws://"+server.Listener.Addr().String())
	cmd.Env = []string{}
	harness.Start(t, "agent", cmd, nil)
	harness.WaitFor(t, "the agent to attach", func() bool { return len(n.Backends(app)) > 0 })
	return agentApp{t, app.IssueToken(t, n, "ann")}
}

func (a agentApp) dial(ctx context.Context, n *harness.Node, path, offer string) (*websocket.Conn, error) {
	req := httptest.NewRequest(http.MethodGet, "ws://"+n.Client+path+"?token="+a.token, nil)
	return websocket.Dial(ctx, req.URL, websocket.Options{Protocol: offer, ReadRefusal: true})
}

// expectEcho checks /agent/, where a client may offer a subprotocol and gets none.
func (a agentApp) expectEcho(n *harness.Node) {
	a.Helper()
	for _, offer := range []string{"", "chat"} {
		conn, err := a.dial(harness.Context(a.T), n, "/agent/lobby", offer)
		harness.Check(a.T, err)
		harness.Check(a.T, errors.Join(conn.SetDeadline(time.Now().Add(harness.Timeout)), wsutil.WriteClientText(conn, []byte("hello"))))
		frames := wsutil.NewClientSideReader(conn.Reader)
		_, err = frames.NextFrame()
		echo, _ := io.ReadAll(frames)
		if conn.Close(); err != nil || string(echo) != "hello" || conn.Protocol != "" {
			a.Errorf("%s, offer %q: got %q and the subprotocol %q (error %v)", n.Name, offer, echo, conn.Protocol, err)
		}
	}
}

// expectRefusal checks a request and an upgrade at /room/.
func (a agentApp) expectRefusal(n *harness.Node, status int, text string) {
	a.Helper()
	for _, room := range []string{"/room/lobby", "/room/new/path"} {
		if got, body := n.Do(http.MethodPost, "http://"+n.Client+room+"?token="+a.token, nil, "x"); got != status || !strings.Contains(body, text) {
			a.Errorf("%s answers a request for %s with %d %q, want %d %q", n.Name, room, got, body, status, text)
		}
		_, err := a.dial(harness.Context(a.T), n, room, "")
		if r, ok := errors.AsType[*websocket.Refusal](err); !ok || r.Status != status || !strings.Contains(string(r.Body), text) {
			a.Errorf("%s answers an upgrade for %s with %v, want %d %q", n.Name, room, err, status, text)
		}
	}
}

func TestOlderAgentsAndNodesRefuseRoomPaths(t *testing.T) {
	t.Parallel()
	checkout := testenv.CheckOut(t, "a99d6306")
	run(t, checkout, "go", "build", "-trimpath", "./cmd/trunkline")
	old := filepath.Join(checkout, "trunkline")

	t.Run("agent", func(t *testing.T) {
		t.Parallel()
		n := harness.NewServe(t).Start()
		a := startAgentApp(t, "old", old, n)
		a.expectEcho(n)
		a.expectRefusal(n, http.StatusNotImplemented, "upgrade its SDK or agent")
		a.expectEcho(n)
	})
	t.Run("mixed cluster", func(t *testing.T) {
		t.Parallel()
		nodes := harness.NewCluster(t, 2, harness.NewServe)
		nodes[0].Binary = old
		nodes.Start()
		for _, a := range []agentApp{
			startAgentApp(t, "new at old", harness.Binary(t), nodes[0]),
			startAgentApp(t, "new at new", harness.Binary(t), nodes[1]),
			startAgentApp(t, "old at new", old, nodes[1]),
		} {
			a.expectEcho(nodes[0])
			a.expectEcho(nodes[1])
			a.expectRefusal(nodes[0], http.StatusNotFound, "")
			a.expectRefusal(nodes[1], http.StatusNotImplemented, "upgrade all nodes")
		}
		for i, want := range []string{"upgrade", "feature level 3"} {
			cmd := exec.Command(harness.Binary(t), "apps", "route", "set", harness.NewApp("new at new").ID, "a.example.com", "--room", "query:r", "--admin", nodes[i].Admin)
			if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
				t.Errorf("%s answers a route with %q", nodes[i].Name, out)
			}
		}
	})
}
