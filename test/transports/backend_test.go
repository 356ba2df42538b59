//go:build e2e

package transports

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The backend rejects clients of these rooms.
const (
	bannedRoom = "banned" // every join is rejected
	busyRoom   = "busy"   // only the first join is rejected
)

// backend echoes messages and records the reliable ones. These message prefixes select a different kind of reply:
//
//	"*"   a broadcast
//	"~"   an unreliable message
//	"~*"  an unreliable broadcast
//	"!"   a message of 1 MiB
type backend struct {
	app     harness.App
	tunnel  *faultnet.TCPProxy // nil unless testCase.cutsTunnel is set
	players map[string]*player // keyed by user ID

	admin         *admin.Client // of the owner node
	tokenLifetime time.Duration // 0 for the default
	tokenApp      harness.App   // if set, the players get tokens of this app

	layout          layout
	createdRoom     string // if set, the players join this room
	requiredVersion string // the backend version that the players require
	namesRegions    bool
}

// startBackend starts a backend for a new app, and prepares a player for each client.
func startBackend(t *testing.T, l layout, clients []clientKind, addrs ...string) *backend {
	t.Helper()
	b := &backend{layout: l, app: harness.NewApp("transports"), players: map[string]*player{}, admin: l.backend[0].AdminAPI()}
	for _, k := range clients {
		b.players[k.name] = &player{clientKind: k, backend: b, user: k.name}
	}
	if l.javaScript {
		b.startJavaScript(t, addrs)
	} else {
		b.app.StartVersionedBackend(t, newVersion, sdk.Handlers{Join: b.onJoin, Message: b.onMessage}, addrs...)
	}
	return b
}

// startJavaScript runs testdata/backend.mjs and waits for it to attach. The script prints each event and waits for a
// confirmation on standard input. This ensures that the test records the event before the client sees a reply.
func (b *backend) startJavaScript(t *testing.T, addrs []string) {
	cmd := exec.Command("node", append([]string{"testdata/backend.mjs"}, addrs...)...)
	cmd.Env = append(os.Environ(), "APP_SECRET="+b.app.Secret, "BACKEND_VERSION="+newVersion)
	confirmations, err := cmd.StdinPipe()
	harness.Check(t, err)
	program := harness.Start(t, "backend-"+b.app.ID[:8], cmd, func(line string) {
		var e struct {
			User    string
			Join    *sdk.Info
			Message []byte
		}
		switch err := json.Unmarshal([]byte(line), &e); {
		case err != nil:
			t.Errorf("decode event of the backend: %v", err)
		case e.Join != nil:
			b.players[e.User].joins.Add(*e.Join)
		default:
			b.players[e.User].handled.Add(string(e.Message))
		}
		fmt.Fprintln(confirmations)
	})
	harness.WaitFor(t, "the backend to attach", func() bool { return strings.Contains(program.Log(), "attached to") })
}

func (b *backend) onJoin(r *sdk.Room, s *sdk.Session) error {
	joins := &b.players[s.User()].joins
	joins.Add(s.Info())
	switch {
	case r.Name() == bannedRoom:
		return &sdk.CloseError{Code: 4600, Reason: "You are banned"}
	case r.Name() == busyRoom && len(joins.All()) == 1:
		return &sdk.CloseError{Code: 4100, Reason: "Come back soon"}
	}
	return nil
}

func (b *backend) onMessage(r *sdk.Room, from *sdk.Session, data []byte) {
	switch {
	case bytes.HasPrefix(data, []byte("~*")):
		_ = r.BroadcastUnreliable(data)
		return
	case data[0] == '~':
		_ = from.SendUnreliable(data)
		return
	}
	b.players[from.User()].handled.Add(string(data))
	switch data[0] {
	case '*':
		_ = r.Broadcast(data)
	case '!':
		_ = from.Send([]byte(repeatToMiB(string(data))))
	default:
		_ = from.Send(data)
	}
}

const oneMiB = 1 << 20

func repeatToMiB(m string) string { return strings.Repeat(m, oneMiB/len(m)+1)[:oneMiB] }
