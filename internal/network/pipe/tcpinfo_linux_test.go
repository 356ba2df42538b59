//go:build amd64 || arm64 || riscv64

package pipe

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestDelayedAcknowledgementsDoNotRaiseTheRoundTrip(t *testing.T) {
	ln := testnet.Listen(t)
	near, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	first, _ := TCPInfoOf(near.(*net.TCPConn))
	for b, i := make([]byte, 1), 0; i < 10; i++ { // each reply carries the acknowledgement
		_, _ = near.Write(b)
		_, _ = io.ReadFull(far, b)
		time.Sleep(20 * time.Millisecond)
		_, _ = far.Write(b)
		_, _ = io.ReadFull(near, b)
	}
	if last, _ := TCPInfoOf(near.(*net.TCPConn)); last.RTT == 0 || last.RTT > first.RTT {
		t.Errorf("the round trip has changed from %v to %v", first.RTT, last.RTT)
	}
}
