package quicport

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// droppingSocket is a client socket that can drop incoming packets.
type droppingSocket struct {
	net.PacketConn
	dropping atomic.Bool
}

func (d *droppingSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := d.PacketConn.ReadFrom(b)
		if err != nil || !d.dropping.Load() {
			return n, from, err
		}
	}
}

// Bytes written before CloseAfterFlush must reach the client, even if packet loss lasts longer than the linger time.
//
// Proves rule 8.2.
func TestCloseWaitsForBytesOnTheWay(t *testing.T) {
	const size, linger = 10_000, 20 * time.Millisecond
	socket := &droppingSocket{PacketConn: testnet.ListenUDP(t)}
	closed := make(chan struct{})
	n := startNode(t, func(_ *Config, d *Deps) {
		d.ServeNative = func(_ context.Context, s *Stream) {
			_, _ = io.ReadFull(s, make([]byte, 1))
			socket.dropping.Store(true)
			c := pipe.NewConn(s, pipe.Options{WriteTimeout: 10 * time.Second})
			_, _ = c.Write(make([]byte, size))
			c.CloseAfterFlush(linger)
			close(closed)
			_, _ = io.Copy(io.Discard, s)
			_ = c.Close()
		}
	})
	c := newClient(t)
	c.transport = clientTransport(t, socket)
	conn, err := c.dial(n)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := conn.OpenStream()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	<-closed
	time.Sleep(10 * linger)
	socket.dropping.Store(false)
	_ = stream.SetReadDeadline(time.Now().Add(20 * time.Second))
	if got, err := io.ReadFull(stream, make([]byte, size)); err != nil {
		t.Errorf("%d bytes arrived: %v", got, err)
	}
	_ = conn.CloseWithError(0, "")
}
