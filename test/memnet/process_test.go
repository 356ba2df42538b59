package memnet

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

func TestKillClosesOnlyTheSocketsOfOneProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		a, b := n.Host("a", "10.0.0.1"), n.Host("b", "10.0.0.2")
		n.SetAll(Path{Delay: time.Second})
		victim, other := a.NewProcess(), a.NewProcess()
		ln := must(b.Listen(":80"))(t)
		must(victim.Listen(":81"))(t)
		must(victim.ListenPacket(":81"))(t)
		killed, peer := must(victim.Dial(t.Context(), "b:80"))(t), must(ln.Accept())(t)
		spared := must(other.Dial(t.Context(), "b:80"))(t)

		must(killed.Write([]byte("last words")))(t)
		victim.Kill()
		if got := must(io.ReadAll(peer))(t); string(got) != "last words" {
			t.Errorf("the peer has read %q", got)
		}
		if victim.Sockets() != 0 || other.Sockets() != 1 {
			t.Errorf("the processes have %d and %d sockets, want 0 and 1", victim.Sockets(), other.Sockets())
		}
		_, err := killed.Write([]byte("more"))
		wantError(t, err, net.ErrClosed)
		_, err = victim.Dial(t.Context(), "b:80")
		wantError(t, err, errDown)
		_, err = victim.Listen(":81")
		wantError(t, err, errDown)
		_, err = b.Dial(t.Context(), "a:81")
		wantError(t, err, neterr.ConnRefused)
		must(spared.Write([]byte("still here")))(t)
	})
}
