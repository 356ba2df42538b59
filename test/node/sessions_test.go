//go:build e2e

package node

import (
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// sessionsFixture is a cluster of two nodes. The backend and the operator use the first node.
type sessionsFixture struct {
	nodes        harness.Cluster
	app          harness.App
	joined, left eventlog.Log[string] // user IDs, as seen by the backend
}

func TestOperatorSeesAndEndsSessionsOfAllNodes(t *testing.T) {
	t.Parallel()
	f := &sessionsFixture{nodes: harness.NewCluster(t, 2, harness.NewDev).Start(), app: harness.NewApp("sessions")}
	f.app.StartBackend(t, sdk.Handlers{
		Join:    func(_ *sdk.Room, s *sdk.Session) error { f.joined.Add(s.User()); return nil },
		Leave:   func(_ *sdk.Room, s *sdk.Session) { f.left.Add(s.User()) },
		Message: func(_ *sdk.Room, s *sdk.Session, reason []byte) { _ = s.Close(wire.CodePolicy, string(reason)) },
	}, f.nodes[0].Tunnel)
	f.nodes.WaitAll("the backend to be listed", func(n *harness.Node) bool { return len(n.Backends(f.app)) == 1 })
	t.Run("list, disconnect and close", f.listDisconnectAndClose)
	t.Run("kicks", f.kicks)
	t.Run("rejected join", f.rejectedJoin)
	t.Run("other app", f.otherApp)
	t.Run("dead node", f.deadNode)
}

// join connects a user whose display name is the user ID in upper case.
func (f *sessionsFixture) join(t *testing.T, n *harness.Node, user, room string) *player {
	t.Helper()
	token, err := n.AdminAPI().MintToken(t.Context(), f.app.ID, admin.TokenRequest{User: user, Name: strings.ToUpper(user)})
	harness.Check(t, err)
	p := &player{app: f.app, user: user, room: room, kind: native}
	harness.Check(t, p.connect(t, n, token.Token))
	harness.WaitNext(t, "the backend to see the join", &f.joined)
	return p
}

// expectOutput repeats a command until its output or error matches pattern, and returns the output.
func (f *sessionsFixture) expectOutput(t *testing.T, pattern string, args ...string) (out []byte) {
	t.Helper()
	harness.Retry(t, harness.Timeout, func() (err error) {
		out, err = f.nodes[0].CLI(append(args, "--admin", f.nodes[0].Admin)...)
		if text := fmt.Sprint(string(out), err); !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("%v printed %q, want a match for %q", args, text, pattern)
		}
		return nil
	})
	return out
}

func (f *sessionsFixture) listDisconnectAndClose(t *testing.T) {
	const room = "Café/1"
	ann, bob, cat := f.join(t, f.nodes[0], "ann", room), f.join(t, f.nodes[1], "bob", room), f.join(t, f.nodes[1], "cat", room)
	f.join(t, f.nodes[1], "dan", ".")
	f.expectOutput(t, `ann +ANN +n1 +websocket .*\n.* bob +BOB +n2 .*\n.* cat `, "sessions", room)

	var list admin.SessionList
	harness.Check(t, json.Unmarshal(f.expectOutput(t, `"total": 1`, "sessions", room, "--user", "BOB", "--json"), &list))
	session := list.Sessions[0]
	if session.RoomName != room || runtime.GOOS == "linux" && session.RTTMillis <= 0 {
		t.Errorf("session is %+v, want the room's name and a round-trip time", session)
	}
	f.expectOutput(t, "not found in room", "disconnect", ".", session.SessionID)
	f.expectOutput(t, "disconnected session", "disconnect", room, session.SessionID)
	bob.checkClosed(t, wire.CodeDisconnected)
	if user := harness.WaitNext(t, "the backend to see the leave", &f.left); user != "bob" {
		t.Errorf("%s left, want bob", user)
	}

	f.expectOutput(t, "disconnected sessions: 2", "close-room", room)
	ann.checkClosed(t, wire.CodeRoomClosed)
	cat.checkClosed(t, wire.CodeRoomClosed)
	f.expectOutput(t, " dan ", "sessions", ".")
	f.expectOutput(t, `bob +BOB +Café/1 .* n2 .* 4404 +operator +Disconnected by an operator`, "disconnects")
	f.expectOutput(t, `"total": 3`, "disconnects", "--room", session.Room, "--limit", "1", "--json")
}

func (f *sessionsFixture) kicks(t *testing.T) {
	for _, n := range f.nodes {
		harness.Check(t, f.join(t, n, "eve", "arena").send([]byte("Cheating")))
		f.expectOutput(t, n.Name+` .* 1008 +backend +Cheating`, "disconnects", "--user", "eve")
	}
}

func (f *sessionsFixture) rejectedJoin(t *testing.T) {
	p := &player{app: f.app, room: "vault", kind: native}
	if err := p.connect(t, f.nodes[1], "forged"); err == nil {
		t.Fatal("joined with a forged token")
	}
	f.expectOutput(t, `vault .* n2 +rejected +4002 +client`, "disconnects", "--app", f.app.ID)
}

func (f *sessionsFixture) otherApp(t *testing.T) {
	other := harness.NewApp("other")
	other.StartBackend(t, sdk.Handlers{}, f.nodes[0].Tunnel)
	f.join(t, f.nodes[1], "fay", "lobby")
	f.expectOutput(t, `"total": 0`, "disconnects", "--app", other.ID, "--json")
	f.expectOutput(t, `room "lobby" not found`, "sessions", "lobby", "--app", other.ID)
	join(t, f.nodes[0], other, native, "gus", "lobby")
	f.expectOutput(t, "2 apps have a room", "close-room", "lobby")
	f.expectOutput(t, "disconnected sessions: 1", "close-room", "lobby", "--app", other.ID)
	f.expectOutput(t, " fay ", "sessions", "lobby", "--app", f.app.ID)
}

func (f *sessionsFixture) deadNode(t *testing.T) {
	beforeKill := time.Now()
	f.nodes[1].Kill()
	list, err := f.nodes[0].AdminAPI().Disconnects(t.Context(), admin.Filter{})
	harness.Check(t, err)
	leaseIsValid := time.Since(beforeKill) < 3*time.Second // only nodes with a lease are asked
	if leaseIsValid && fmt.Sprint(list.Unresponsive) != "[n2]" {
		t.Errorf("unresponsive nodes are %v, want [n2]", list.Unresponsive)
	}
}

// The node stops reading from a client while its message waits for a backend. Only a failed heartbeat shows that the client is gone.
func TestClientThatQuitsDuringAHoldIsNotTheBackendsFault(t *testing.T) {
	t.Parallel()
	f := &sessionsFixture{nodes: harness.Cluster{harness.NewDev(t).Start()}, app: harness.NewApp("quit")}
	node := f.nodes[0]
	backend := f.app.StartBackend(t, sdk.Handlers{
		Join: func(_ *sdk.Room, s *sdk.Session) error { f.joined.Add(s.User()); return nil },
	}, node.Tunnel)
	bob := f.join(t, node, "bob", "lobby")
	backend.Stop()
	harness.WaitFor(t, "the backend to be gone", func() bool { return node.Metric("trunkline_edge_backends_gone_total") > 0 })
	harness.Check(t, bob.send([]byte("held")))
	harness.WaitFor(t, "the message to wait", func() bool { return node.Metric(`trunkline_edge_reader_waits_total{reason="hold"}`) > 0 })
	bob.leave()
	f.expectOutput(t, `bob .* 1006 +network`, "disconnects")
}
