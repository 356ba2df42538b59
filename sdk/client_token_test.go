package sdk

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func cachedTokens() func(context.Context, bool) (string, error) {
	n := 1
	return func(_ context.Context, renew bool) (string, error) {
		if renew {
			n++
		}
		return fmt.Sprint("token-", n), nil
	}
}

// Rule 10.2: An SDK client loses no message when its token is rejected. It gets a new token from `TokenSource` and reconnects.
// It stops if the node rejects that token too.
//
// A node that restarts with new keys rejects the stored token. The client must then request a new token from TokenSource.
func TestClientReplacesARejectedToken(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeBadToken, wire.CodeTokenExpired} {
		t.Run(code.String(), func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := newFakeNode(t, false)
				c, err := NewClient(ClientConfig{Addrs: []string{n.addr()}, App: testApp, Room: "5", TokenSource: cachedTokens(), Dial: memnet.DialFunc(t)})
				if err != nil {
					t.Fatal(err)
				}
				ended := make(chan error, 1)
				go func() { ended <- c.Run(t.Context()) }()
				connect := func(token string) *nodeClient {
					t.Helper()
					peer := n.nextClient(t)
					if string(peer.body.Token) != token {
						t.Fatalf("the client connects with %s, want %s", peer.body.Token, token)
					}
					return peer
				}
				if err := c.Send([]byte("unsent")); err != nil {
					t.Fatal(err)
				}
				connect("token-1").reject(code, "")
				peer := connect("token-2")
				peer.accept(1, 1)
				if got := peer.readMessage(1); string(got) != "unsent" {
					t.Errorf("the node got %q", got)
				}
				peer.nc.Close()
				connect("token-2").reject(code, "")
				connect("token-3").reject(code, "")
				var closed *CloseError
				if err := <-ended; !errors.As(err, &closed) || closed.Code != code {
					t.Errorf("after two rejected tokens Run returned %v", err)
				}
			})
		})
	}
}

func TestClientReportsAChangeOfUser(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, logs := newFakeNode(t, false), make(logRecords, 100)
		users := []string{"ann", "ann", "bob"}
		runClient(t, newEventLog(), ClientConfig{
			Addrs: []string{n.addr()}, Log: slog.New(slog.NewTextHandler(logs, nil)),
			TokenSource: func(context.Context, bool) (string, error) {
				user := users[0]
				users = users[1:]
				return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"id":%q}`, user)) + ".c2ln", nil
			},
		})
		for range 2 {
			peer := n.nextClient(t)
			peer.accept(1, 1)
			peer.nc.Close()
			if got := logs.await(t, ""); !strings.Contains(got, "disconnected") {
				t.Errorf("for the same user the client logs %s", got)
			}
		}
		logs.await(t, "another user")
	})
}

func TestClientSendsNoMessageAsAnotherUser(t *testing.T) {
	for name, interrupt := range map[string]func(*nodeClient){
		"a broken connection": func(peer *nodeClient) { peer.nc.Close() },
		"a draining node":     func(peer *nodeClient) { peer.send(wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway}) },
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n, gaps, user := newFakeNode(t, false), make(chan Gap, 10), "ann"
				c, err := NewClient(ClientConfig{
					Addrs: []string{n.addr()}, App: testApp, Room: "5", Dial: memnet.DialFunc(t), Log: slog.New(slog.DiscardHandler),
					OnGap: func(g Gap) { gaps <- g },
					TokenSource: func(context.Context, bool) (string, error) {
						defer func() { user = "bob" }()
						return IssueToken("secret", UserToken{User: user})
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				go func() { _ = c.Run(t.Context()) }()
				send := func(text string) {
					if err := c.Send([]byte(text)); err != nil {
						t.Fatal(err)
					}
				}

				send("from ann")
				peer := n.nextClient(t)
				peer.accept(1, 1)
				peer.readMessage(1)
				interrupt(peer)

				peer = n.nextClient(t)
				if got := UserOf(string(peer.body.Token)); got != "bob" || peer.body.Next != 2 {
					t.Fatalf("%s continues at message %d, want bob at 2", got, peer.body.Next)
				}
				if g := <-gaps; g.Lost != 1 {
					t.Errorf("the client reports %+v, want one lost message", g)
				}
				peer.accept(2, 1)
				send("from bob")
				if got := peer.readMessage(2); string(got) != "from bob" {
					t.Errorf("the node got %q", got)
				}
			})
		})
	}
}
