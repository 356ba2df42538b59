package quicport

import (
	"math/rand/v2"
	"testing"
)

// Random packets must not affect existing or new connections, even if the packets are oversized or resemble stateless
// resets.
func TestRandomPacketsDisturbNothing(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	_, stream := c.connect(n)
	random := rand.NewChaCha8([32]byte{})
	for i := range 1_000 {
		b := make([]byte, 5+2*i)
		_, _ = random.Read(b)
		if i%2 == 0 {
			copy(b, []byte{0xc0, 0, 0, 0, 1, 8}) // makes the packet look like a QUIC Initial
		}
		if _, err := c.transport.WriteTo(b, n.addr); err != nil {
			t.Fatal(err)
		}
		if i%50 == 0 {
			c.echo(stream, "between")
		}
	}
	c.echo(stream, "after")
	newClient(t).connect(n)
}

func TestStreamsThatAreResetKeepTheirPlaces(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	conn, first := c.connect(n)
	opened := 0
	for range 50 {
		if s, err := conn.OpenStream(); err == nil {
			opened++
			s.CancelRead(0)
			s.CancelWrite(0)
		}
		c.echo(first, "still here")
	}
	if opened != 3 {
		t.Errorf("the client has opened %d further streams", opened)
	}
}
