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
		if err := r.claim(host); err == nil || err.Error() != "the port is in use" {
			t.Errorf("got %v for a port on which another program listens", err)
		}
		r.release()
	}
}
