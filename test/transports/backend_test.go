package transports

import (
	"bytes"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The backend rejects clients of these rooms.
const (
	bannedRoom = "banned" // rejects every attempt
	busyRoom   = "busy"   // rejects only the first attempt
)

// backend records and echoes every message. A prefix changes the reply:
//
//	"*"   a broadcast
//	"~"   an unreliable message
//	"~*"  an unreliable broadcast
//	"!"   a message of 1 MiB
type backend struct {
	app     harness.App
	tunnel  *faultnet.TCPProxy // nil unless testCase.cutsTunnel is set
	players map[string]*player // keyed by user ID
}

// startBackend starts a backend for a new app, and prepares a player for each client.
func startBackend(t *testing.T, clients []clientKind, addrs ...string) *backend {
	t.Helper()
	b := &backend{app: harness.NewApp("transports"), players: map[string]*player{}}
	for _, k := range clients {
		b.players[k.name] = &player{clientKind: k, backend: b, user: k.name}
	}
	b.app.StartBackend(t, sdk.Handlers{Join: b.onJoin, Message: b.onMessage}, addrs...)
	return b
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
