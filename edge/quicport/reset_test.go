package quicport

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testnet"
)

// recordingSocket is a client socket that records outgoing packets, as an eavesdropper would.
type recordingSocket struct {
	*net.UDPConn
	lastPacket atomic.Pointer[[]byte] // the client's last packet with a short header
}

func (w *recordingSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	if b[0]&0x80 == 0 { // only packets with a short header can trigger a stateless reset
		w.lastPacket.Store(new(bytes.Clone(b)))
	}
	return w.UDPConn.WriteTo(b, to)
}

// A node resets unknown connections. Replaying a packet to another node must not yield a valid reset for a live connection.
func TestOtherNodesCannotBeMadeToEndAConnection(t *testing.T) {
	first := startNode(t, func(cfg *Config, _ *Deps) { cfg.Node = "first" })
	second := startNode(t, func(cfg *Config, _ *Deps) { cfg.Node = "second" })
	socket, c := &recordingSocket{UDPConn: testnet.ListenUDP(t)}, newClient(t)
	c.transport = clientTransport(t, struct{ net.PacketConn }{socket})
	_, stream := c.connect(first)
	for socket.lastPacket.Load() == nil {
		c.echo(stream, "hello")
	}
	packet := append(*socket.lastPacket.Load(), make([]byte, 100)...) // pad the packet, because the node sends no reset for small packets
	observer, b := testnet.ListenUDP(t), make([]byte, 2000)
	if _, err := observer.WriteTo(packet, second.addr); err != nil {
		t.Fatal(err)
	}
	_ = observer.SetReadDeadline(time.Now().Add(time.Minute))
	size, err := observer.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := observer.WriteTo(b[:size], socket.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	for range 10 { // several round trips ensure that the client has received the reset
		c.echo(stream, "still here")
	}
}
