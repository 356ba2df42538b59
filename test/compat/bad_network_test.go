//go:build e2e

package compat

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// Proves rule developers.3.
func TestLagDelaysHathoraClients(t *testing.T) {
	t.Parallel()
	const lag = 100 * time.Millisecond
	n, a := startTarget(t, harness.NewDev, "--lag", lag.String()), newApp()
	a.attachBackend(t, n, echo)
	room, _, _ := a.newRoom(t, n)
	token, _ := a.Login(t, n.web, "")
	withTLS, err := n.wssDialer().JoinD(t.Context(), a.ID, token, room)
	harness.Check(t, err)
	t.Cleanup(withTLS.Close)
	players := map[string]*player{"ws": a.join(t, n, room), "wss": {conn: withTLS}, "tcp": a.joinTCP(t, n, room)}
	players["wss"].expectAck(t)
	for name, p := range players {
		p.send(t, "\x00joined") // a first message to a TCP client begins with this byte
		p.expect(t, "\x00joined")
		start := time.Now()
		p.send(t, "hello")
		p.expect(t, "hello")
		if took := time.Since(start); took < lag {
			t.Errorf("%s: an echo took %v", name, took)
		}
	}
}
