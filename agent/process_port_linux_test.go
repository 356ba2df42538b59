package agent

import (
	"net"
	"runtime"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestBusyAgentClaimsNoPortOfAnotherProgram(t *testing.T) {
	host, port, _ := net.SplitHostPort(testnet.Listen(t).Addr().String())
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	ctx := t.Context()
	for range 3 {
		go func() {
			for ctx.Err() == nil { // the check waits behind these loops for its result
			}
		}()
	}
	for range 5 {
		r := portReservation{port: port}
		if r.claim(host) == nil {
			t.Error("a port on which another program listens counts as free")
		}
		r.release()
	}
}
