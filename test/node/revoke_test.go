//go:build e2e

package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/agent"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// startAppender starts a backend that appends each message to its room's saved state, and replies with its own name and that state.
// Load returns loadErr. The result receives the error of Run.
func startAppender(t *testing.T, n *harness.Node, name, secret, dir string, loadErr error) *eventlog.Log[error] {
	var attached eventlog.Log[string]
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(secret), Store: store.Dir(dir), OnAttached: attached.Add,
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error { r.Data = string(r.Saved()); return loadErr },
		Save: func(r *sdk.Room) ([]byte, error) { return []byte(r.Data.(string)), nil },
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			r.Data = r.Data.(string) + string(data)
			_ = from.Send(fmt.Appendf(nil, "%s %s", name, r.Data))
		},
	})
	harness.Check(t, err)
	ended := new(eventlog.Log[error])
	harness.Go(t, func(ctx context.Context) { ended.Add(backend.Run(ctx)) })
	harness.WaitNext(t, "the backend to attach", &attached)
	return ended
}

func TestRoomsFailOverFromARemovedSecret(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
		nodes.WaitHealthy()
		operator, a, dir := nodes[0].AdminAPI(), harness.NewApp("rotation"), t.TempDir()
		_, err := operator.CreateApp(t.Context(), admin.CreateAppRequest{Secret: a.Secret})
		harness.Check(t, err)
		next, err := operator.AddSecret(t.Context(), a.ID, admin.AddSecretRequest{})
		harness.Check(t, err)
		unused, err := operator.AddSecret(t.Context(), a.ID, admin.AddSecretRequest{})
		harness.Check(t, err)
		revoke := func(fingerprint string, want int) {
			t.Helper()
			removed, err := operator.RevokeSecret(t.Context(), a.ID, fingerprint)
			harness.Check(t, err)
			if *removed.Disconnected != want || len(removed.Unresponsive) > 0 {
				t.Errorf("disconnected %d backends without a response from %v, want %d", *removed.Disconnected, removed.Unresponsive, want)
			}
		}
		time.Sleep(time.Second) // for the secrets to reach all nodes

		revoked := []*eventlog.Log[error]{startAppender(t, nodes[1], "old", a.Secret, dir, nil), startAppender(t, nodes[2], "old", a.Secret, dir, nil)}
		client := a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + nodes[0].Client}, Room: "match", Token: a.IssueToken(t, nodes[0], "ann")})
		exchange := func(text, reply string) {
			t.Helper()
			client.SendText(t, text)
			client.Expect(t, reply)
		}
		exchange("a", "old a")
		startAppender(t, nodes[1], "new", next.Secret, dir, nil)
		revoke(unused.Fingerprint, 0)
		exchange("b", "old ab")

		revoke(a.ID, 2)
		exchange("c", "new abc")
		for _, ended := range revoked {
			if err := harness.WaitNext(t, "the backend to stop", ended); err == nil || !strings.Contains(err.Error(), "no app has this secret") {
				t.Errorf("Run returned %v, want the secret's rejection", err)
			}
		}
	})
}

func TestLoadErrorFailsOverOnlyWithSavedState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, a, dir := harness.NewServe(t).Start(), harness.NewApp("load"), t.TempDir()
		connect := func(room string) *harness.Client {
			return a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: room, Token: a.IssueToken(t, n, "ann")})
		}
		_, err := n.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: a.Secret})
		harness.Check(t, err)
		next, err := n.AdminAPI().AddSecret(t.Context(), a.ID, admin.AddSecretRequest{})
		harness.Check(t, err)

		startAppender(t, n, "first", a.Secret, dir, nil)
		client := connect("match")
		client.SendText(t, "a")
		client.Expect(t, "first a")
		startAppender(t, n, "broken", next.Secret, dir, errors.New("cannot parse"))
		harness.Check(t, n.AdminAPI().RemoveSecret(t.Context(), a.ID, a.ID))
		time.Sleep(10 * time.Second) // for the room to reach the broken backend

		_, err = connect("unknown").Messages.Next(t.Context())
		if closed, ok := errors.AsType[*sdk.CloseError](err); !ok || closed.Code != wire.CodeRoomNotFound {
			t.Errorf("a room without saved state: got %v, want code 4000", err)
		}
		startAppender(t, n, "fixed", next.Secret, dir, nil)
		client.SendText(t, "b")
		client.Expect(t, "fixed ab")
	})
}

// roleTokens issues two-minute tokens whose data is the current value of role.
func roleTokens(a harness.App, role *atomic.Value) func(context.Context, bool) (string, error) {
	return func(context.Context, bool) (string, error) {
		return sdk.IssueToken(sdk.Secret(a.Secret), sdk.UserToken{User: "ann", Data: role.Load(), Lifetime: 2 * time.Minute})
	}
}

func TestRenewalReconnectsOnlyForNewClaims(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, a := harness.NewServe(t).Start(), harness.NewApp("claims")
		tell := func(_ *sdk.Room, s *sdk.Session) { _ = s.Send(s.Info().Data) }
		a.StartBackend(t, sdk.Handlers{
			Join:      func(r *sdk.Room, s *sdk.Session) error { return s.Send([]byte("joined")) },
			Message:   func(r *sdk.Room, s *sdk.Session, _ []byte) { tell(r, s) },
			Reconnect: tell,
		}, n.Tunnel)
		var role atomic.Value
		role.Store("mod")
		client := a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: "chat", TokenSource: roleTokens(a, &role)})
		client.Expect(t, "joined")
		expectConnections := func(want int) {
			t.Helper()
			time.Sleep(3 * time.Minute) // several renewals
			if got := len(client.Connects.All()); got != want {
				t.Errorf("the client has connected %d times, want %d", got, want)
			}
		}

		expectConnections(1)
		role.Store("member")
		expectConnections(2)
		client.Expect(t, `"member"`)
		client.SendText(t, "who am I?")
		client.Expect(t, `"member"`)
	})
}

func TestAgentPassesNewClaimsToItsServer(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, _, _, err := ws.UpgradeHTTP(r, w)
		if err != nil {
			return
		}
		defer conn.Close()
		data, _ := url.PathUnescape(r.Header.Get("Trunkline-User-Data"))
		_ = wsutil.WriteServerBinary(conn, []byte(data))
		_, _ = wsutil.ReadClientBinary(conn) // until the agent closes the connection
	}))
	t.Cleanup(server.Close)
	n, a := harness.NewServe(t).Start(), harness.NewApp("agent")
	var attached eventlog.Log[string]
	relay, err := agent.New(agent.Config{
		ServerURL: "ws://" + server.Listener.Addr().String(),
		Backend:   sdk.BackendConfig{Addrs: []string{n.Tunnel}, Plain: true, Secret: sdk.Secret(a.Secret), OnAttached: attached.Add},
	})
	harness.Check(t, err)
	harness.Go(t, func(ctx context.Context) { _ = relay.Run(ctx) })
	harness.WaitNext(t, "the agent to attach", &attached)

	var role atomic.Value
	role.Store("mod")
	var conns eventlog.Log[net.Conn]
	client := a.Connect(t, sdk.ClientConfig{
		Addrs: []string{"ws://" + n.Client}, Room: "chat", TokenSource: roleTokens(a, &role),
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err == nil {
				conns.Add(conn)
			}
			return conn, err
		},
	})
	client.Expect(t, `"mod"`)
	role.Store("member")
	_ = harness.WaitNext(t, "the connection", &conns).Close() // resumes sooner than a renewal would
	client.Expect(t, `"member"`)
}

func TestBannedPlayerNamedServerLeavesServersAlone(t *testing.T) {
	t.Parallel()
	n, a := harness.NewServe(t).Start(), harness.NewApp("bans")
	a.StartBackend(t, sdk.Handlers{}, n.Tunnel)
	create := func(credential string) (status int, room string) {
		header := http.Header{"Authorization": {credential}, "Idempotency-Key": {"order-1"}}
		return n.Do(http.MethodPost, "http://"+n.Client+"/"+a.ID+"/create", header, "")
	}
	player := a.IssueToken(t, n, "server")
	status, playersRoom := create(player)
	if status != http.StatusOK {
		t.Fatalf("the player's create: status %d", status)
	}

	_, err := n.CLI("users", "ban", "server", "--for=1h", "--app", a.ID, "--admin", n.Admin)
	harness.Check(t, err)
	if status, room := create(a.Secret); status != http.StatusOK || room == playersRoom {
		t.Errorf("the server's create: status %d and %s, want a room other than the player's %s", status, room, playersRoom)
	}
}

func TestCachedRefusalOfABackendIsNotRecorded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n, a := harness.NewServe(t).Start(), harness.NewApp("denial")
		a.StartBackend(t, sdk.Handlers{
			Load: func(*sdk.Room) error { return &sdk.CloseError{Code: wire.CodeRoomNotFound, Reason: "checkmate"} },
		}, n.Tunnel)
		for _, user := range []string{"ann", "bob"} { // bob gets the node's cached refusal
			a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: "no:such", Token: a.IssueToken(t, n, user)})
			harness.Retry(t, 30*time.Second, func() error {
				list, err := n.AdminAPI().Events(t.Context(), admin.EventQuery{User: user, Kinds: []string{"left", "refused"}})
				if len(list.Events) == 0 || strings.Contains(list.Events[0].Reason, "checkmate") {
					return fmt.Errorf("%s has the events %+v (%v), want an end without the backend's text", user, list.Events, err)
				}
				return nil
			})
		}
	})
}
